const REQUIRED = /leasehold-guard\/principal: .*\b((?:pod|user):\S+)$/;
const HELD = 'leasehold-guard/held: ';
const SETTLE = 'leasehold-guard/settle: ';

/**
 * Identifies this process to the guard (`docs/guard.md`): `pod:<uid>` or `user:<name>`, as the API server derives it
 * from the credentials. A Pod reads the value from its token. Other processes learn it from the guard's first
 * rejection, so without a guard they send none.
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
   * Extracts the principal from a rejection message. Returns true if it is new, in which case the write can be retried.
   */
  learn(message: string): boolean {
    const required = REQUIRED.exec(message)?.[1];
    if (required === undefined || required === this.#value) return false;
    this.#value = required;
    return true;
  }
}

/**
 * Whether the guard requires dead holders to be removed from the record before the lock is deleted. The guard cannot
 * check the time of a deletion.
 */
export function guardRequiresEmpty(message: string): boolean {
  return message.includes('leasehold-guard/delete: ');
}

export function isGuardDenial(message: string): boolean {
  return message.includes('leasehold-guard/');
}

/** Whether the guard rejects the write until another Lease has expired by the server's clock. */
export function guardReportsHeld(message: string): boolean {
  return message.includes(HELD);
}

/** Whether the guard rejects the write until it considers a holder's session ended. */
export function guardReportsAlive(message: string): boolean {
  return message.includes(SETTLE);
}

/** Whether the guard's rejection is temporary. */
export function isTemporaryGuardDenial(message: string): boolean {
  return guardReportsHeld(message) || guardReportsAlive(message);
}
