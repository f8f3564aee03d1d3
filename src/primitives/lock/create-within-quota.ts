import { RetryPolicy } from '../../kube/lease/retry-policy.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import { create, type CreateFailure } from './writes.ts';

/** A try fails after a few seconds of errors, so it must not sleep through a recount. */
const MAX_BACKOFF_MS = 500;

/** Like {@link create}, but waits for the recount of a ResourceQuota. `tryAcquire()` retries no other rejection. */
export async function createWithinQuota(
  target: LockTarget,
  attempt: Attempt,
  signal: AbortSignal | undefined,
): Promise<Grant | CreateFailure> {
  const { context, name } = target;
  let retryPolicy: RetryPolicy | undefined;
  for (;;) {
    const created = await create(target, attempt, { queueSignal: signal });
    if (!('failure' in created)) {
      retryPolicy?.reset();
      return created;
    }
    const { failure } = created;
    if (!context.api.quotaLag.shouldRetry(failure, context.deps.clock.now())) return created;
    retryPolicy ??= new RetryPolicy(context, name.lease, {
      what: `lock ${name.lease}`,
      most: MAX_BACKOFF_MS,
    });
    await retryPolicy.wait(failure, 'create', signal);
    if (signal?.aborted) throw new LeaseholdError('ABORTED', 'tryAcquire was aborted');
    if (!attempt.session.valid) return created;
  }
}
