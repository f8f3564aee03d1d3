const checks = new WeakMap<AbortSignal, () => unknown>();

const MEMBERS: PropertyDescriptorMap = {
  aborted: {
    configurable: true,
    get(this: AbortSignal): boolean {
      if (!isAborted(this)) checks.get(this)?.();
      return isAborted(this);
    },
  },
  throwIfAborted: {
    configurable: true,
    writable: true,
    value(this: AbortSignal): void {
      if (this.aborted) throw this.reason;
    },
  },
};

/**
 * Makes `aborted` and `throwIfAborted()` first call `check`, which aborts the signal if its hold has run out. Timers
 * do not fire while the event loop is blocked, so work in blocking steps would otherwise never see the abort.
 */
export function checkClockOnRead(signal: AbortSignal, check: () => unknown): void {
  checks.set(signal, check);
  Object.defineProperties(signal, MEMBERS);
}

function isAborted(signal: AbortSignal): boolean {
  return Reflect.get(Object.getPrototypeOf(signal) as AbortSignal, 'aborted', signal);
}
