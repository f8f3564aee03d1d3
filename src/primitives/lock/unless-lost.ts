import type { RequestLimits } from '../../kube/lease/lease-api.ts';
import type { LeaseOutcome } from '../../kube/outcome.ts';
import type { Session } from '../../session/session.ts';
import type { Clock } from '../../util/clock.ts';

/** A write is overdue after this time, or after twice the latency of the last renewal if that is longer. */
const MIN_OVERDUE_MS = 2_000;
/** A renewal that was sent this much later should not get its response first. */
const HEAD_START_MS = 1_000;
const CHECK_EVERY_MS = 250;

/**
 * Sends a write, and cancels it if it is lost: it is overdue although a later renewal has succeeded. A slow API server
 * delays that renewal too, so slow writes keep their whole timeout. A cancelled write may still take effect.
 */
export async function unlessLost(
  session: Session,
  clock: Clock,
  send: (limits: RequestLimits) => Promise<LeaseOutcome>,
): Promise<{ readonly outcome: LeaseOutcome; readonly isLost: boolean }> {
  const lost = new AbortController();
  let cancel: (() => void) | undefined;
  const onSent = (): void => {
    const sentAt = clock.now();
    const check = (): void => {
      const isOverdue = clock.now() - sentAt >= 2 * session.latencyMs;
      if (isOverdue && session.pollRenewalSince(sentAt + HEAD_START_MS)) lost.abort();
      else cancel = clock.schedule(CHECK_EVERY_MS, check);
    };
    cancel?.();
    cancel = clock.schedule(MIN_OVERDUE_MS, check);
  };
  try {
    const outcome = await send({ signal: lost.signal, onSent });
    return { outcome, isLost: lost.signal.aborted };
  } finally {
    cancel?.();
  }
}
