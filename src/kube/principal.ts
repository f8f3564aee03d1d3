const REQUIRED = /leasehold-guard\/principal: .*\b((?:pod|user):\S+)$/;
const HELD = 'leasehold-guard/held: ';
const SETTLE = 'leasehold-guard/settle: ';

/**
 * Identifies this process for the guard (`docs/guard.md`): `pod:<uid>` or `user:<name>`, as the
 * API server derives it from the credentials. A Pod reads it from its token. Other processes learn
 * it from the guard's first refusal, so without a guard nothing is sent.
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

  /** Whether the refusal contained a new principal. Then the write can be tried again. */
  learn(message: string): boolean {
    const required = REQUIRED.exec(message)?.[1];
    if (required === undefined || required === this.#value) return false;
    this.#value = required;
    return true;
  }
}

/**
 * Whether the guard wants dead holders to be removed from the record before the lock is deleted. It
 * cannot check the time of a deletion.
 */
export function guardSaysEmpty(message: string): boolean {
  return message.includes('leasehold-guard/delete: ');
}

export function guardRefuses(message: string): boolean {
  return message.includes('leasehold-guard/');
}

/** Whether the guard refuses until another Lease has expired by the server's clock. */
export function guardSaysHeld(message: string): boolean {
  return message.includes(HELD);
}

/** Whether the guard refuses until the session of a holder has ended, as the server sees it. */
export function guardSaysAlive(message: string): boolean {
  return message.includes(SETTLE);
}

/** Whether the guard refuses only for now. */
export function guardSaysWait(message: string): boolean {
  return guardSaysHeld(message) || guardSaysAlive(message);
}
