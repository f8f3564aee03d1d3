import type { Approval } from './approval.ts';

/** How the checkout differs from the last release without breaking a program. Empty the list after each release. */
export const APPROVED: readonly Approval[] = [];
