import type { Entry } from '../../protocol/entry.ts';
import { annotated } from '../../protocol/lease.ts';
import { RELEASE_PREFIX, parseRecord } from '../../protocol/record.ts';
import { REQUEST_FIELD_MANAGER } from '../../kube/lease/lease-api.ts';
import { compareAndSwap, type CasContext } from '../../kube/lease/compare-and-swap.ts';
import { unlessNotFound } from '../../kube/status-error.ts';
import type { LockContext } from './context.ts';
import { postponeAfter } from './postponed-releases.ts';

/**
 * Asks the holders of a lock to release it, and returns their number. Those of this process are asked at once. A
 * caller of this process that gets the lock meanwhile is not asked: it has typically made the request itself.
 */
export async function requestRelease(
  { api, deps: { clock }, sessions }: LockContext,
  lock: string,
  reason: string,
): Promise<number> {
  const own = sessions.attemptsOn(lock).filter(({ onReleaseRequested }) => onReleaseRequested);
  const ownIds = new Set(own.map(({ id }) => id));
  const isAsked = (holder: Entry): boolean => ownIds.has(holder.id) || !sessions.ownerOf(holder);
  const writing = writeReleaseRequests({ api, clock }, lock, reason, isAsked);
  const postpone = postponeAfter(writing, clock);
  for (const attempt of own) attempt.onReleaseRequested?.(reason, postpone);
  return new Set([...ownIds, ...(await writing)]).size;
}

/**
 * Asks the holders of a lock to release it, by adding an annotation for each holder. Each holder decides whether to
 * comply. Sends one GET and one PUT. Skips the PUT if all holders were already asked.
 *
 * @param isAsked - selects the holders to ask; all by default
 * @returns the attempt ids of the holders that were asked, by this call or an earlier call
 */
export async function writeReleaseRequests(
  casContext: CasContext,
  lock: string,
  reason: string,
  isAsked: (holder: Entry) => boolean = () => true,
): Promise<readonly string[]> {
  const read = unlessNotFound(await casContext.api.get(lock), `lock ${lock}`);
  if (!read) return [];
  return compareAndSwap<readonly string[]>(casContext, lock, { lease: read.body }, (lease) => {
    if (!lease) return { result: [] };
    const { holders, releaseRequests } = parseRecord(lease);
    const ids = holders.filter(isAsked).map(({ id }) => id);
    const missing = ids.filter((id) => !releaseRequests.has(id));
    if (missing.length === 0) return { result: ids };
    const requests = Object.fromEntries(missing.map((id) => [RELEASE_PREFIX + id, reason]));
    return {
      write: () =>
        casContext.api.replace(annotated(lease, requests), { fieldManager: REQUEST_FIELD_MANAGER }),
      done: () => ids,
    };
  });
}
