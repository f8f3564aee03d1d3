import { annotationPath, set, test, type PatchOperation } from './json-patch.ts';
import { PERMITS_ANNOTATION } from './lease.ts';
import { RELEASE_PREFIX, type LockRecord } from './record.ts';
import { settledLease, type Settlement } from './settle.ts';

/**
 * Returns a JSON patch by which an exclusive holder releases a lock and grants it to the next waiters. The patch tests
 * what the grant depends on instead of the resourceVersion, so it does not conflict with a process that joins the
 * queue. See docs/protocol/locks.md#handover.
 *
 * @param settlement - the result of `settle()` with the holder leaving
 * @returns undefined if the settlement needs a compare-and-swap
 */
export function handoverPatch(
  record: LockRecord,
  settlement: Settlement,
  now: string,
): readonly PatchOperation[] | undefined {
  const [holder] = record.holders;
  if (settlement.action !== 'write' || settlement.granted.length === 0) return undefined;
  if (holder?.mode !== 'exclusive' || record.holders.length > 1) return undefined;
  // The guard compares the new token with the holder's. The creator's entry has none.
  if (holder.fence === undefined) return undefined;

  const { metadata, spec } = record.lease;
  const settled = settledLease(record, settlement, now);
  const before = metadata.annotations ?? {};
  const after = settled.metadata.annotations ?? {};
  const changed = Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key]);
  const tested = new Set([...changed, PERMITS_ANNOTATION, RELEASE_PREFIX + holder.id]);
  return [
    test('/metadata/uid', record.uid),
    test('/metadata/deletionTimestamp', undefined),
    test('/metadata/labels', metadata.labels),
    // Every other settlement changes the spec.
    test('/spec', spec),
    ...[...tested].map((key) => test(annotationPath(key), before[key])),
    ...changed.map((key) => set(annotationPath(key), after[key])),
    ...(settlement.labels ? [set('/metadata/labels', settled.metadata.labels)] : []),
    set('/spec', settled.spec),
  ];
}
