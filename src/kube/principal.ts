const REQUIRED = /leasehold-guard\/principal: .*\b((?:pod|user):\S+)$/;
const HELD = 'leasehold-guard/held: ';
const SETTLE = 'leasehold-guard/settle: ';

/**
 * The identity by which the guard (the admission policy, see `docs/guard.md`) knows this process: `pod:<uid>` or
 * `user:<name>`. The API server derives it from the credentials. A Pod reads the value from its token. Other processes
 * learn it from the guard's first rejection, and have no value until then.
 */
export class Principal {
  #value: string | undefined;

  /** @param podUid - uid of the Pod that the token is bound to */
  constructor(podUid?: string) {
    this.#value = podUid === undefined ? undefined : `pod:${podUid}`;
  }

  get value(): string | undefined {
    return this.#value;
  }

  /**
   * Stores the principal that a rejection message of the guard names. Returns true if the value has changed, in which
   * case the write can be retried.
   */
  learn(message: string): boolean {
    const required = REQUIRED.exec(message)?.[1];
    if (required === undefined || required === this.#value) return false;
    this.#value = required;
    return true;
  }
}

/**
 * Whether the guard (the admission policy) rejected a DELETE because the lock still lists dead holders. An update must
 * remove them first, because the guard cannot check the time of a DELETE.
 */
export function guardRequiresEmpty(message: string): boolean {
  return message.includes('leasehold-guard/delete: ');
}

export function isGuardDenial(message: string): boolean {
  return message.includes('leasehold-guard/');
}

/**
 * Whether the guard (the admission policy) rejected a write because another process's Lease has not expired yet by the
 * API server's clock.
 */
export function guardReportsHeld(message: string): boolean {
  return message.includes(HELD);
}

/**
 * Whether the guard (the admission policy) rejected a write because it still considers the session of a lock holder
 * alive.
 */
export function guardReportsAlive(message: string): boolean {
  return message.includes(SETTLE);
}

/** Whether the guard's rejection is temporary. */
export function isTemporaryGuardDenial(message: string): boolean {
  return guardReportsHeld(message) || guardReportsAlive(message);
}
