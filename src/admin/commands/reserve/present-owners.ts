import type { CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { isEndless, statedOwner } from '../../../protocol/reservation.ts';
import { isSessionRevoked } from '../../../protocol/session-lease.ts';
import { readRecord, readRuns } from './runs.ts';

/** Each owner costs a GET, and a semaphore may have hundreds. */
const MAX_OWNERS = 10;

export interface PresentOwners {
  readonly reserved: readonly string[];
  readonly waiting: readonly string[];
  /** Whether the lock has further entries that state an owner. */
  readonly isTruncated: boolean;
}

/** Returns the owners that `unreserve` would match, in the spelling that it needs. */
export async function presentOwners(context: CasContext, lock: string): Promise<PresentOwners> {
  const { holders = [], queue = [] } = (await readRecord(context, lock)) ?? {};
  const entries = [...holders, ...queue];
  const stated = [...new Set(entries.flatMap((entry) => statedOwner(entry) ?? []))];
  const reserved: string[] = [];
  const waiting: string[] = [];
  for (const owner of stated.slice(0, MAX_OWNERS)) {
    const runs = await readRuns(context, entries, owner);
    const sessions = runs.map(({ session }) => session).filter((one) => !isSessionRevoked(one));
    if (sessions.length > 0) (sessions.some(isEndless) ? reserved : waiting).push(owner);
  }
  return { reserved, waiting, isTruncated: stated.length > MAX_OWNERS };
}
