import type { Lease } from '../../../../src/protocol/lease.ts';
import type { Fault, SentRequest, Verb } from '../../sim/world/network.ts';
import type { VirtualProcess } from '../../sim/world/process.ts';
import type { World } from './world.ts';

/** The default session TTL. */
export const TTL = 15_000;
export const MINUTE = 60_000;

/** A 500 response to a request that had no effect. */
export const FAILS: Fault = { kind: 'fail', status: 500, done: false };

/** The API server's response to a missing permission. */
export const FORBIDDEN = { kind: 'refuse', status: 403, reason: 'Forbidden' } as const;

/** Transient faults to inject into a write request. None of them makes the server apply the write more than once. */
export const FAULTS: readonly Fault[] = [
  { kind: 'lose-answer', after: 30 },
  { kind: 'lose-request', after: 30 },
  { kind: 'fail', status: 504, done: true },
  { kind: 'fail', status: 500, done: false },
  { kind: 'late', after: 30, lands: 31 },
  { kind: 'late', after: 30, lands: 60 },
  { kind: 'late', after: 30, lands: 3_000 },
  { kind: 'unsent' },
  { kind: 'refuse', status: 429, retryAfter: 1_000 },
  { kind: 'proxy', status: 404 },
];

/** Resolves after `delay` milliseconds of virtual time. Use it inside the callbacks of a simulated process. */
export function sleep(world: World, delay: number): Promise<void> {
  return new Promise((resolve) => world.time.schedule(delay, resolve));
}

/** Matches the requests of one process, optionally only those with a given verb and Lease name. */
export function on(process: string, verb?: Verb, name?: string) {
  return (request: SentRequest): boolean =>
    request.process === process &&
    (verb === undefined || request.verb === verb) &&
    (name === undefined || request.name === name);
}

/** The response of the guard when the given rule denies a request. */
export function guardDenial(rule: string): Fault {
  const message = `denied request: leasehold-guard/${rule}: held by another`;
  return { ...FORBIDDEN, message };
}

/** Returns the value, or throws if it is undefined. */
export function must<T>(one: T | undefined): T {
  if (one === undefined) throw new Error('there is none');
  return one;
}

/** The names of all session Leases. */
export function sessionsIn({ store }: World): string[] {
  return store.withRole('session');
}

/** The session Lease of a process. */
export function sessionOf(world: World, process: string): Lease {
  const name = sessionsIn(world).find((session) => session.startsWith(`${process}-`));
  return must(name === undefined ? undefined : world.store.peek(name));
}

/** Deletes the sessions of a process, as the garbage collector does when its Pod is force-deleted. */
export function deleteSessions(world: World, { name }: VirtualProcess): void {
  for (const session of sessionsIn(world)) {
    if (session.startsWith(`${name}-`)) world.store.removeByHand(session);
  }
}

/** Iterates over `values` in the background, and appends `read(value)` to the returned array for each value. */
export function collected<T, R>(values: AsyncIterable<T>, read: (value: T) => R): R[] {
  const seen: R[] = [];
  void (async () => {
    for await (const value of values) seen.push(read(value));
  })();
  return seen;
}

/** Resolves with `done` if the promise resolves, and with the error's code if it rejects. */
export function outcomeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'done',
    (error: unknown) => (error as { code?: string }).code ?? String(error),
  );
}

/** Returns the error with which the promise rejects. Throws if the promise resolves. */
export async function rejection(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise;
  } catch (error) {
    return error;
  }
  throw new Error('it was not rejected');
}
