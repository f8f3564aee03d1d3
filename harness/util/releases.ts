/** The last release. Programs that follow its manual must keep working, and share their locks with the checkout. */
export const RELEASE = { commit: '2d5b1d578ffd', version: '0.11.0' } as const;
