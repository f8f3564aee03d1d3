import { firstAbort } from '../../../../src/util/abort.ts';
import { sleep } from '../life/work.ts';
import type { Caller } from './caller.ts';

type Role = (caller: Caller) => Promise<unknown>;

/** What each process does, by its name. All processes start at the same moment. */
export type Program = Readonly<Record<string, Role>>;

const PERMIT = { mode: 'permit', weight: 1, of: 2 } as const;

const write: Role = (caller) => caller.use(caller.process.acquire('x'));

const read: Role = (caller) => caller.use(caller.process.acquire('x', {}, { mode: 'shared' }));

const takePermit: Role = (caller) => caller.use(caller.process.acquire('x', {}, PERMIT));
const takeOnlyPermit: Role = (caller) =>
  caller.use(caller.process.acquire('x', {}, { ...PERMIT, of: 1 }));

const tryOnce: Role = (caller) =>
  caller.use(caller.tolerate('API_UNREACHABLE', caller.process.tryAcquire('x')));

function writeWithin(timeout: number): Role {
  return (caller) =>
    caller.use(caller.tolerate('TIMEOUT', caller.process.acquire('x', { timeout })));
}

function writeAll(...locks: string[]): Role {
  return async (caller) => {
    const all = await caller.tolerate('LOST', caller.process.acquireAll(locks));
    if (all) await caller.work(all.holds);
    await all?.release();
  };
}

/** Leads for long enough to renew once. */
const lead: Role = async (caller) => {
  const term = await caller.process.lead(caller.process.election('x'));
  await caller.work([term], 2_500);
  await term.resign();
};

/** Works past the first limit of `atMost`, and then hangs past the extended one. */
const extendAndHang: Role = async (caller) => {
  const held = await caller.process.acquire('x', { atMost: 1_200 });
  await caller.work([held], 1_100);
  if (held.valid) held.extend(1_000);
  await caller.work([held], 500);
  await caller.work([held], 1_000);
  await held.release();
};

/** Publishes its limit while another process holds a permit too, which takes a patch of its entry. */
const extendPermit: Role = async (caller) => {
  const held = await caller.process.acquire('x', { atMost: 1_100 }, PERMIT);
  if (held.valid) held.extend(5_000);
  await caller.work([held], 1_200);
  await held.release();
};

const keepPermit: Role = (caller) => caller.use(caller.process.acquire('x', {}, PERMIT), 1_500);

const writeThenRead: Role = async (caller) => {
  const held = await caller.process.acquire('x');
  await caller.work([held]);
  await caller.use(caller.tolerate('LOST', caller.process.downgrade('x', held)));
  await held.release();
};

/** Also releases after a while, because a request that precedes the grant never reaches this holder. */
const holdUntilRequested: Role = async (caller) => {
  const held = await caller.process.acquire('x');
  await Promise.race([firstAbort(held.releaseRequested), sleep(caller.process, 3_000)]);
  if (held.releaseRequested.aborted) caller.note('yields');
  await caller.work([held]);
  await held.release();
};

const requestRelease: Role = (caller) =>
  caller.tolerate('API_UNREACHABLE', caller.process.lock('x').requestRelease());

function wait(ms: number): Role {
  return (caller) => caller.sleep(ms);
}

function inTurn(...roles: Role[]): Role {
  return async (caller) => {
    for (const role of roles) await role(caller);
  };
}

function together(...roles: Role[]): Role {
  return (caller) => Promise.all(roles.map((role) => role(caller)));
}

/** `test/README.md` describes these programs. */
export const PROGRAMS = {
  mutex: { a: write, b: write, c: write },
  'read-write': { a: read, b: read, c: write },
  semaphore: { a: takePermit, b: takePermit, c: takePermit },
  'mixed-limits': { a: takePermit, b: takeOnlyPermit, c: takePermit },
  'pass-permit': { a: together(takePermit, takePermit, takePermit), b: takePermit },
  'lock-all': { a: writeAll('x', 'y'), b: writeAll('y', 'x') },
  election: { a: lead, b: lead, c: lead },
  try: { a: write, b: inTurn(tryOnce, wait(200), tryOnce) },
  timeout: { a: together(write, write), b: inTurn(writeWithin(50), write) },
  'timeout-0': { a: writeWithin(0), b: inTurn(writeWithin(0), write) },
  extend: { a: extendAndHang, b: write },
  'request-release': { a: holdUntilRequested, b: inTurn(wait(10), requestRelease, write) },
  // A holder that was asked to release does not pass the lock to the next caller of its process, which must queue.
  rejoin: { a: together(holdUntilRequested, write), b: inTurn(wait(10), requestRelease, write) },
  'extend-permit': { a: extendPermit, b: keepPermit, c: inTurn(wait(50), keepPermit) },
  downgrade: { a: writeThenRead, b: read, c: inTurn(wait(10), write) },
  // Both newcomers test the same arrival mark. The one that fails tries again, and later gives up.
  'failed-mark': { a: write, b: inTurn(wait(10), write), c: inTurn(wait(10), writeWithin(50)) },
} satisfies Record<string, Program>;

export type ProgramName = keyof typeof PROGRAMS;
