import { withField, type Entry } from '../../protocol/entry.ts';
import { entryPatch } from '../../protocol/entry-patch.ts';
import type { PatchOperation } from '../../protocol/json-patch.ts';
import { microTime } from '../../protocol/lease.ts';
import { HOLDER_PREFIX, parseRecord, type LockRecord } from '../../protocol/record.ts';
import { holderIdentityOf, settle, type Settlement } from '../../protocol/settle.ts';
import { compareAndSwap, type CasContext } from '../../kube/lease/compare-and-swap.ts';
import { RetryPolicy } from '../../kube/lease/retry-policy.ts';
import type { Outcome } from '../../kube/outcome.ts';
import { HEDGED } from '../../kube/transport/hedging.ts';
import type { Attempt, LockTarget } from './context.ts';
import { writeSettlement } from './writes.ts';

type Write = Extract<Settlement, { action: 'write' }>;

/**
 * Downgrades a held lock from exclusive to shared mode. Resolves with true when the change is stored. Resolves with
 * false if the session has ended or the Lease no longer lists the attempt.
 *
 * @throws LeaseholdError if the API server rejects the write permanently; the lock is then still exclusive
 */
export function downgrade(target: LockTarget, { id, session }: Attempt): Promise<boolean> {
  const { view, context, name } = target;
  const retryPolicy = new RetryPolicy(context, name.lease, { what: `lock ${name.lease}` });
  const options = { retryPolicy, signal: session.signal };
  return rewrite(target, id, view.state(), options, (record, holder) => {
    if (!session.valid) return false;
    if (holder.mode === 'shared') return true;
    return () => writeSettlement(target, record, downgraded(record, holder, context.deaths.isDead));
  });
}

/**
 * Replaces the field `data` of a holder. Resolves with false if `signal` aborts first, or the Lease no longer lists the
 * attempt.
 *
 * @throws LeaseholdError if the API server rejects the write permanently
 */
export function writeData(
  target: LockTarget,
  { id }: Attempt,
  data: string,
  signal: AbortSignal,
): Promise<boolean> {
  const { view, context, name } = target;
  const retryPolicy = new RetryPolicy(context, name.lease, { what: `lock ${name.lease}` });
  return rewrite(target, id, view.state(), { retryPolicy, signal }, (record, holder) => {
    if (holder.text.split(' ').includes(`data=${data}`)) return true;
    const text = withField(holder.text, 'data', data);
    return () => writeSettlement(target, record, withText(record.holders, id, text));
  });
}

export type SendPatch = (operations: readonly PatchOperation[]) => Promise<Outcome<unknown>>;

/** Sends the operations of one or more {@link entryPatch} as one request. */
export async function patchEntries(
  { context, name, view }: LockTarget,
  operations: readonly PatchOperation[],
): Promise<Outcome<unknown>> {
  const outcome = await context.api.jsonPatch(name.lease, operations, HEDGED);
  if (outcome.kind === 'done') view.wrote(outcome.body);
  return outcome;
}

/**
 * Writes a holder's new metadata. Retries until `signal` aborts, and ignores a permanent rejection.
 *
 * @param latest - returns the metadata, which may change between two tries
 */
export async function updateMetadata(
  target: LockTarget,
  id: string,
  latest: () => string | undefined,
  signal: AbortSignal,
  sendInBatch?: SendPatch,
): Promise<void> {
  const { view, context } = target;
  // A read by each hold would split the batch. A stale cache only fails the patch's test.
  const known = view.synced || sendInBatch ? view.state() : undefined;
  let isPatchRejected = false;
  const patch: SendPatch = async (operations) => {
    const outcome = await (sendInBatch?.(operations) ?? patchEntries(target, operations));
    if (outcome.kind !== 'refused' || outcome.status !== 422) return outcome;
    // A failed test and an invalid Lease have the same status. A compare-and-swap distinguishes them.
    isPatchRejected = true;
    return { ...outcome, status: 409 };
  };
  const updating = rewrite(target, id, known, { signal }, (record, holder) => {
    const data = latest();
    const pair = data === undefined ? undefined : `data=${data}`;
    if (holder.text.split(' ').find((one) => one.startsWith('data=')) === pair) return true;
    const text = withField(holder.text, 'data', data);
    return record.holders.length > 1 && !isPatchRejected
      ? () => patch(entryPatch(record.uid, holder, text, microTime(context.deps.clock.wall())))
      : () => writeSettlement(target, record, withText(record.holders, id, text));
  });
  await updating.catch(() => undefined);
}

/**
 * Updates the entry of a holder by a conditional write.
 *
 * @param change - returns the write to send, or true if the entry is already correct, or false to give up
 * @returns whether the change is stored; false if `change` gives up, the signal aborts, or the Lease no longer lists
 *   the holder
 */
async function rewrite(
  target: LockTarget,
  id: string,
  known: ReturnType<LockTarget['view']['state']>,
  options: Omit<CasContext, 'api' | 'clock'> & { readonly signal: AbortSignal },
  change: (record: LockRecord, holder: Entry) => (() => Promise<Outcome<unknown>>) | boolean,
): Promise<boolean> {
  const { view, context, name } = target;
  const api = { ...context.api, get: () => view.read() };
  const casContext = { ...options, api, clock: context.deps.clock };
  const isWritten = await compareAndSwap(casContext, name.lease, known, (lease) => {
    const record = lease && parseRecord(lease);
    const holder = record?.holders.find((entry) => entry.id === id);
    const write = record && holder ? change(record, holder) : false;
    if (typeof write === 'boolean') return { result: write };
    return { write, done: () => true };
  });
  return isWritten ?? false;
}

/**
 * Computes the write that downgrades an exclusive holder to shared mode, and grants the lock to the readers at the head
 * of the queue. The holder's entry stays in the Lease, so no writer can take the lock in between.
 */
function downgraded(record: LockRecord, holder: Entry, isDead: (entry: Entry) => boolean): Write {
  const sharing = { ...holder, mode: 'shared', text: withField(holder.text, 'mode', 'shared') };
  const holders = record.holders.map((entry) => (entry === holder ? sharing : entry));
  const write = withText(holders, holder.id, sharing.text);
  const settlement = settle({ ...record, holders }, (entry) => entry !== sharing && isDead(entry));
  if (settlement.action !== 'write') return write;
  return { ...settlement, annotations: { ...write.annotations, ...settlement.annotations } };
}

function withText(holders: readonly Entry[], id: string, text: string): Write {
  const annotations = { [HOLDER_PREFIX + id]: text };
  const holderIdentity = holderIdentityOf(holders);
  return { action: 'write', annotations, holderIdentity, granted: [], dropped: [] };
}
