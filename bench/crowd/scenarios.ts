/** What each client of a crowd does, once. */
export type Call =
  'lock' | 'lockSoon' | 'lockOwn' | 'read' | 'permit' | 'join' | 'add' | 'wait' | 'close';

export interface Scenario {
  readonly call: Call;
  /** Runs before the measurement. */
  readonly setup?: Call;
  /** The share of the clients that run the newest release instead of the checkout. */
  readonly released?: number;
  /** The number of further clients that take the lock in a loop. */
  readonly busy?: number;
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  lock: { call: 'lock' },
  staggered: { call: 'lockSoon' },
  separate: { call: 'lockOwn' },
  busy: { call: 'lock', busy: 4 },
  mixed: { call: 'lock', released: 0.5 },
  readers: { call: 'read' },
  semaphore: { call: 'permit' },
  join: { call: 'join' },
  leave: { setup: 'join', call: 'close' },
  'give-up': { setup: 'wait', call: 'close' },
  counter: { call: 'add' },
};

export interface Run {
  /** The argument, such as `lock:200:released`. */
  readonly name: string;
  readonly scenario: Scenario;
  readonly size: number;
  /** `released` if all clients run the last release. Undefined for the checkout. */
  readonly release: string | undefined;
}

export function parseRun(name: string): Run {
  const [, kind = '', size, release] = /^([a-z-]+):([1-9]\d*)(?::(released))?$/.exec(name) ?? [];
  const scenario = SCENARIOS[kind];
  if (!scenario) {
    const known = Object.keys(SCENARIOS).join(', ');
    throw new TypeError(
      `"${name}" must look like lock:200 or lock:200:released; the scenarios are ${known}`,
    );
  }
  return { name, scenario, size: Number(size), release };
}

/** The scenarios that connected clients can repeat. */
export const TICKS = ['readers', 'semaphore', 'lock'] as const;
export type Tick = (typeof TICKS)[number];

export const LOCK = 'crowded';
export const HOLD_MS = 20;
/** Ends a run that has collapsed. */
export const TIMEOUT_MS = 120_000;

/** When a call succeeded, on the machine's monotonic clock; null if it failed. */
export type Completion = number | null;
