import type { Clock, Random } from '../util/clock.ts';
import type { Lease } from '../protocol/lease.ts';
import type { LeaseApi } from '../kube/lease/lease-api.ts';
import {
  collectLeases,
  listError,
  type LeaseList,
  type ListScope,
} from '../kube/lease/lease-list.ts';
import type { Outcome } from '../kube/outcome.ts';
import { errorOf } from '../kube/status-error.ts';
import type { Requests } from '../kube/transport/transport.ts';
import type { LockIndex, StuckQueues, Turnover } from './cache/lock-store.ts';
import type { PodIndex } from './cache/pod-store.ts';
import type { Reporter } from './events/report.ts';
import type { Settler } from './controllers/locks/settler.ts';
import { guardSaysWait } from '../kube/principal.ts';
import type { Workshop } from '../kube/lease/compare-and-swap.ts';

/** What all parts of the operator share. */
export interface Context {
  readonly requests: Requests;
  readonly apiOf: (namespace: string) => LeaseApi;
  readonly clock: Clock;
  readonly random: Random;
  /** The namespaces to watch; one that is undefined stands for all. */
  readonly namespaces: readonly (string | undefined)[];
  readonly patterns: readonly RegExp[];
  readonly pods: PodIndex;
  readonly index: LockIndex;
  readonly turnover: Turnover;
  readonly stuck: StuckQueues;
  readonly settler: Settler;
  readonly report: Reporter;
}

/**
 * The body of an answer. If there is none, it reports the error and returns undefined.
 *
 * @param what - completes "cannot" in the report
 */
export function bodyOf<T>(
  { report }: Pick<Context, 'report'>,
  outcome: Outcome<T>,
  what: string,
  signal: AbortSignal,
): T | undefined {
  if (outcome.kind === 'done') return outcome.body;
  if (!signal.aborted) report({ type: 'failed', what, error: errorOf(outcome, what) });
  return undefined;
}

/** Lists Leases and keeps of each what `keep` returns. Reports an error like {@link bodyOf}. */
export async function listLeases<Kept>(
  { requests, report }: Context,
  what: string,
  scope: ListScope,
  keep: (lease: Lease) => Kept | undefined,
  signal: AbortSignal,
): Promise<LeaseList<Kept> | undefined> {
  const listed = await collectLeases(requests, scope, keep, signal);
  if (listed.kind === 'done') return listed.body;
  const error = listError(listed, scope, ['list']);
  if (!signal.aborted) report({ type: 'failed', what, error });
  return undefined;
}

/** If a write fails for longer, the caller tries again later, so that other work does not wait. */
const PATIENCE_MS = 1_500;

/** For writes that give up after a short time, and at once if the guard says "later". */
export function briefly(api: LeaseApi, clock: Clock): Workshop {
  const told = async <T>(writing: Promise<Outcome<T>>, name: string): Promise<Outcome<T>> => {
    const outcome = await writing;
    const isLater = outcome.kind === 'refused' && guardSaysWait(outcome.message);
    if (isLater) throw errorOf(outcome, `write Lease ${name}`);
    return outcome;
  };
  const brief: LeaseApi = {
    ...api,
    replace: (lease, limits) => told(api.replace(lease, limits), lease.metadata.name),
    remove: (lease, limits) => told(api.remove(lease, limits), lease.metadata.name),
  };
  return { api: brief, clock, patience: PATIENCE_MS };
}
