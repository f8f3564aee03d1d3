import { RetryPolicy } from '../../kube/lease/retry-policy.ts';
import { LeaseholdError } from '../../util/errors.ts';
import type { Attempt, Grant, LockTarget } from './context.ts';
import { create, type CreateFailure } from './writes.ts';

/** Like {@link create}, but waits for the recount of a ResourceQuota. `tryAcquire()` retries no other rejection. */
export async function createWithinQuota(
  target: LockTarget,
  attempt: Attempt,
  signal: AbortSignal | undefined,
): Promise<Grant | CreateFailure> {
  const { context, name } = target;
  let retryPolicy: RetryPolicy | undefined;
  for (;;) {
    const created = await create(target, attempt, signal);
    if (!('failure' in created)) {
      retryPolicy?.reset();
      return created;
    }
    const { failure } = created;
    if (!context.api.quotaLag.shouldRetry(failure, context.deps.clock.now())) return created;
    retryPolicy ??= new RetryPolicy(context, name.lease, { what: `lock ${name.lease}` });
    await retryPolicy.wait(failure, 'create', signal);
    if (signal?.aborted) throw new LeaseholdError('ABORTED', 'tryAcquire was aborted');
    if (!attempt.session.valid) return created;
  }
}
