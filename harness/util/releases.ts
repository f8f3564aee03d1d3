/** The last release. Programs that follow its manual must keep working, and share their locks with the checkout. */
export const RELEASE = { commit: '435eb8e34805', version: '0.12.0' } as const;
