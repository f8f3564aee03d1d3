import { isConflict } from '../../kube/outcome.ts';
import { HEDGED } from '../../kube/transport/hedging.ts';
import { recordIn, type LockRecord } from '../../protocol/record.ts';
import { pause } from '../../util/clock.ts';
import type { Attempt, LockTarget } from './context.ts';
import { removalOf } from './writes.ts';

/** Up to this many entries can leave at once at little cost. */
const MAX_SMALL_RECORD = 16;
/** The longest delay of one leave, and of all leaves of a `close()` together. */
const MAX_DELAY_MS = 1_000;

/**
 * Spreads the leaves of replicas that stop at the same moment. The API server retries a plain patch without a backoff,
 * so N at once would cost it N²/2 tries.
 */
export class LeaveSpreader {
  readonly #closing: AbortSignal;
  #closeDeadline: number | undefined;

  constructor(closing: AbortSignal) {
    this.#closing = closing;
  }

  /**
   * Tries to remove the attempt's entry by a conditional write, and waits for a random time if that conflicts. Resolves
   * with whether the entry is gone; otherwise the caller must remove it.
   *
   * @returns undefined if this leave must not wait
   */
  tryLeave(target: LockTarget, attempt: Attempt): Promise<boolean> | undefined {
    // A caller whose wait has timed out may exit at once, and so would drop a delayed leave.
    if (!this.#closing.aborted && target.spec.contenders !== 'many') return undefined;
    const record =
      target.view.synced && attempt.session.valid
        ? recordIn(target.view.state()?.lease)
        : undefined;
    if (!record || sizeOf(record) <= MAX_SMALL_RECORD || !blocksNobody(record, attempt))
      return undefined;
    return this.#tryLeave(target, attempt, record);
  }

  async #tryLeave(
    { context, name, view }: LockTarget,
    attempt: Attempt,
    record: LockRecord,
  ): Promise<boolean> {
    const { clock, random } = context.deps;
    const sentAt = clock.now();
    const metadata = {
      uid: record.uid,
      resourceVersion: String(record.version),
      annotations: removalOf(attempt),
    };
    const outcome = await context.api.patch(name.lease, { metadata }, HEDGED);
    if (outcome.kind === 'done') view.wrote(outcome.body);
    if (!isConflict(outcome)) return outcome.kind === 'done';

    const now = clock.now();
    if (this.#closing.aborted) this.#closeDeadline ??= now + MAX_DELAY_MS;
    const windowMs = Math.min(MAX_DELAY_MS, (this.#closeDeadline ?? Infinity) - now);
    // Requests that take no time, as in a `TestCluster`, cannot overlap in the API server.
    if (windowMs <= 0 || now === sentAt) return false;
    const blocking = new AbortController();
    const check = (): void => {
      const latest = recordIn(view.state()?.lease);
      if (!latest || !blocksNobody(latest, attempt)) blocking.abort();
    };
    const unsubscribe = view.subscribe(check);
    check();
    await pause(clock, random() * windowMs, blocking.signal);
    unsubscribe();
    return false;
  }
}

function sizeOf({ holders, queue }: LockRecord): number {
  return holders.length + queue.length;
}

/** True for a waiter behind another one, and for a reader that only readers wait for. */
function blocksNobody({ holders, queue }: LockRecord, { id }: Attempt): boolean {
  const holder = holders.find((entry) => entry.id === id);
  if (!holder) return queue.findIndex((entry) => entry.id === id) > 0;
  return [holder, ...queue].every(({ mode }) => mode === 'shared');
}
