import { invalid } from '../../util/errors.ts';
import { lockDelaySeconds } from '../../protocol/lock-delay.ts';
import type {
  AcquireOptions,
  LockOptions,
  PermitOptions,
  SemaphoreOptions,
} from '../../primitives/hold/options.ts';

/** Throws if the option is set. */
type Reject = (options: LockOptions) => void;

type Decisions = Readonly<
  Record<keyof SemaphoreOptions, 'supported' | Reject> &
    Record<Exclude<keyof (AcquireOptions & PermitOptions), 'permits'>, 'supported' | 'rejected'>
>;

/**
 * What lock servers do with each option of a lock and of its calls. A new option does not compile until it has an entry,
 * so that they never accept one and ignore it.
 */
const DECISIONS: Decisions = {
  lockDelay: rejectLockDelay,
  permits: 'supported',
  timeout: 'supported',
  signal: 'supported',
  reentrant: 'supported',
  atMost: 'supported',
  metadata: 'supported',
  // By `untilHeld()`, because the backend has no `watchDeadlocks`.
  detectDeadlock: 'rejected',
};

const REJECTS = Object.values(DECISIONS).filter((one) => typeof one === 'function');

/** @throws LeaseholdError `INVALID_ARGUMENT` for an option of a lock that only Leases support */
export function rejectUnsupported(options: LockOptions): void {
  for (const reject of REJECTS) reject(options);
}

function rejectLockDelay({ lockDelay }: LockOptions): void {
  if (lockDelaySeconds(lockDelay) === undefined) return;
  throw invalid(
    'locks of a lock server have no lockDelay: leave it out, or use a Lease-based lock from leasehold.lock()',
  );
}
