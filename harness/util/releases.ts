/** The last release. Programs that follow its manual must keep working, and share their locks with the checkout. */
export const RELEASE = { commit: 'd26963b56264', version: '0.14.0' } as const;
