/** The last release. Programs that follow its manual must keep working, and share their locks with the checkout. */
export const RELEASE = { commit: 'cb629e61bfd8', version: '0.13.0' } as const;
