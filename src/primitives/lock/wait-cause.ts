import { recordIn } from '../../protocol/record.ts';
import type { LockTarget } from './context.ts';
import { describeTooFewPermits, heldBy } from './held-by.ts';
import type { Message } from '../../util/message.ts';

export interface WaitCause {
  /** Changes with the cause. The texts do not show that, because they contain durations. */
  readonly key: string;
  /** For a caller that keeps waiting. */
  readonly whileWaiting: Message;
  /** For a caller that has given up. */
  readonly afterGivingUp: Message;
}

/** Explains why the lock is not granted, from cached state only. Returns undefined if no cause is known. */
export function waitCause(target: LockTarget): WaitCause | undefined {
  const record = recordIn(target.view.state()?.lease);
  const whileWaiting = heldBy(target, { isWaiting: true, namesRelease: true });
  const afterGivingUp = heldBy(target, { namesRelease: true });
  if (!record || whileWaiting === undefined || afterGivingUp === undefined) return undefined;
  const { deaths } = target.context;
  const key = JSON.stringify([
    record.isTerminating,
    describeTooFewPermits(record, target)?.text,
    record.holders.map((entry) => [entry.id, deaths.holderOf(entry).kind, deaths.seemsDead(entry)]),
  ]);
  return { key, whileWaiting, afterGivingUp };
}
