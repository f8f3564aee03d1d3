import type { Release } from '../../../harness/util/releases.ts';
import type { Approval } from './approval.ts';

/** The newest release. Empty the list below when you change this. */
export const APPROVED_SINCE: Release = '2d5b1d578ffd';

/** Each way in which the checkout behaves differently from that release. */
export const APPROVED: readonly Approval[] = [];
