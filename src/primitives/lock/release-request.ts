import { annotated } from '../../protocol/lease.ts';
import { RELEASE_PREFIX, parseRecord } from '../../protocol/record.ts';
import { REQUEST_FIELD_MANAGER } from '../../kube/lease/lease-api.ts';
import { compareAndSwap, type CasContext } from '../../kube/lease/compare-and-swap.ts';
import { unlessNotFound } from '../../kube/status-error.ts';

/**
 * Asks the holders of a lock to release it, by adding an annotation for each holder. Each holder decides whether to
 * comply. Sends one GET and one PUT. Skips the PUT if all holders were already asked.
 *
 * @param attempts - the holders to ask; all if undefined
 * @returns the attempt ids of the holders that were asked, by this call or an earlier call
 */
export async function writeReleaseRequests(
  casContext: CasContext,
  lock: string,
  reason: string,
  attempts?: readonly string[],
): Promise<readonly string[]> {
  const read = unlessNotFound(await casContext.api.get(lock), `lock ${lock}`);
  if (!read) return [];
  return compareAndSwap<readonly string[]>(casContext, lock, { lease: read.body }, (lease) => {
    if (!lease) return { result: [] };
    const { holders, releaseRequests } = parseRecord(lease);
    const ids = holders.map(({ id }) => id).filter((id) => attempts?.includes(id) ?? true);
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
