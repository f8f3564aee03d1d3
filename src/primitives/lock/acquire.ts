import { ABORTABLE } from '../../kube/transport/urgency.ts';
import { abortedError, Acquisition, createInTurn, type FirstCaller } from './acquisition.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import type { Rejoined } from './join/rejoin.ts';
import { release } from './release.ts';

interface AcquireOptions {
  /** Called with each attempt, before `acquire()` sends a request for it. */
  readonly onAttempt: (attempt: Attempt) => void;
  readonly caller?: FirstCaller;
  /** The first attempt, if the previous release of this process has already started one. */
  readonly rejoined?: Rejoined | undefined;
}

/**
 * Acquires the lock, waiting as long as necessary. If the session is lost meanwhile, retries with a new session.
 *
 * @throws LeaseholdError `ABORTED` when `signal` has aborted and the entry was removed; `FOREIGN_LEASE`,
 *   `UNREADABLE_RECORD`, or a rejection by the API server
 */
export async function acquire(
  target: LockTarget,
  signal: AbortSignal,
  data: string | undefined,
  { onAttempt, caller = { run: (task) => task() }, rejoined }: AcquireOptions,
): Promise<Grant> {
  if (rejoined) {
    const { attempt } = rejoined;
    onAttempt(attempt);
    const grant = await new Acquisition(target, attempt, signal, caller, rejoined).run();
    if (isUsable(grant)) return grant;
    await endLostAttempt(target, attempt);
  }
  const { urgency = ABORTABLE } = target;
  for (;;) {
    const session = await target.context.sessions.current(signal, { urgency });
    if (!session || signal.aborted) throw abortedError();
    const attempt = session.newAttempt(target.name.lease, data);
    onAttempt(attempt);
    const { view } = target;
    const mayBeFree = !view.watching && !view.state()?.lease;
    // Fast path: most locks are free, so a single CREATE acquires them.
    const created = mayBeFree
      ? await caller.run(() => createInTurn(target, attempt, signal))
      : undefined;
    const grant =
      created && !('failure' in created)
        ? created
        : await new Acquisition(target, attempt, signal, caller, created).run();
    if (isUsable(grant)) return grant;
    await endLostAttempt(target, attempt);
  }
}

/** The session may have expired while the lock was granted, for example during a process pause. */
function isUsable(grant: Grant | undefined): grant is Grant {
  return grant?.attempt.session.valid === true;
}

async function endLostAttempt(target: LockTarget, attempt: Attempt): Promise<void> {
  attempt.leave();
  // If the session was deleted, remove its entry from the lock. Otherwise other processes would wait a full TTL for
  // the entry to expire.
  if (attempt.session.isDeleted) await release(target, attempt);
}
