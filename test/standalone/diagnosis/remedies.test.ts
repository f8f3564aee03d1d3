import { beforeEach, describe, expect, it } from 'vitest';
import type { Restart } from '../../../src/diagnosis/holder/restart.ts';
import type { Problem, RemedyStep } from '../../../src/diagnosis/problem.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { HoldSpec } from '../../../src/primitives/lock/context.ts';
import { findLockToPause, resize } from '../../../src/primitives/lock/resize.ts';
import { VOID_ANNOTATION } from '../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../../../src/protocol/record.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import {
  FAILS,
  MINUTE,
  deleteSessions,
  must,
  on,
  outcomeOf,
  sessionOf,
} from '../support/world/helpers.ts';
import { EVERY_MINUTE } from '../support/world/job-runners.ts';
import { carryOut } from '../support/world/remedies.ts';
import { adminTools, peek } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

/** So long that no problem ends by itself while its remedy is carried out. */
const TTL = 10 * MINUTE;
const DELAYED = { mode: 'exclusive', lockDelay: 600 } as const;

// The world fails a test as soon as two processes hold the lock.
let world: World;
let restarted: Map<string, Restart>;
let granted: string[];

beforeEach(() => {
  world = new World();
  restarted = new Map();
  granted = [];
  for (const name of ['a', 'b', 'c']) {
    world.process(name, {
      ttl: TTL / 1_000,
      owner: { apiVersion: 'v1', kind: 'Pod', name, uid: name },
    });
  }
});

function problemsOf(name = 'x'): Problem[] {
  const facts = world.store.names().map((lease) => factsOf(peek(world, lease)));
  const diagnosis = new Diagnosis(new Snapshot(facts, world.controlPlane.wall()), restarted);
  return facts.filter(({ lease }) => lease === name).flatMap((one) => diagnosis.of(one));
}

function problem(kind: string, name?: string): Problem {
  const [first] = problemsOf(name);
  expect(first?.kind).toBe(kind);
  return must(first);
}

async function wait(process: VirtualProcess, spec?: HoldSpec, lock = 'x'): Promise<void> {
  void outcomeOf(process.acquire(lock, {}, spec).then(() => granted.push(process.name)));
  await world.time.advance(2_000);
}

/** Process `a` holds lock `x`, and `b` waits. */
async function contend(spec?: HoldSpec) {
  const held = await world.time.settled(world.a.acquire('x', {}, spec));
  await wait(world.b, spec);
  return held;
}

async function apply(steps: readonly RemedyStep[]): Promise<void> {
  for (const step of steps) await world.time.settled(carryOut(world, step), MINUTE);
  await world.time.advance(2_000);
}

async function expectCure(steps: readonly RemedyStep[], next = 'b'): Promise<void> {
  expect(granted).toEqual([]);
  await apply(steps);
  expect(granted).toEqual([next]);
  expect(problemsOf()).toEqual([]);
}

const sessionName = (process: string): string => sessionOf(world, process).metadata.name;

function revokeByHand(process: string): void {
  const { name, uid = '' } = sessionOf(world, process).metadata;
  world.store.patch(name, { metadata: { uid }, spec: { holderIdentity: '' } });
}

describe.each<[string, HoldSpec | undefined, () => unknown]>([
  ['session-silent', undefined, () => world.time.advance(0.6 * TTL)],
  ['session-silent', DELAYED, () => world.time.advance(0.6 * TTL)],
  ['session-overdue', undefined, () => world.time.advance(2 * TTL)],
  ['session-restarted', undefined, () => restarted.set(sessionName('a'), 'probable')],
  ['session-missing', undefined, () => deleteSessions(world, world.a)],
  ['session-revoked', DELAYED, () => revokeByHand('a')],
])('the problem %s of a crashed holder with the options %j', (kind, spec, arrange) => {
  beforeEach(async () => {
    await world.time.settled(world.a.acquire('x', {}, spec));
    world.a.crash();
    await arrange();
    await wait(world.b);
  });

  it('is ended by its remedy', async () => {
    expect(problem(kind).severity).toBe('warning');
    await expectCure(problem(kind).remedy);
  });

  it('ends by itself at the announced time', async () => {
    await world.time.advance(must(problem(kind).until) - world.controlPlane.wall() - 10_000);
    expect(granted).toEqual([]);
    await world.time.advance(20_000);
    expect(granted).toEqual(['b']);
  });
});

describe('the holderIdentity of a lock', () => {
  function overwrite(holderIdentity: string | null): void {
    const { uid } = peek(world, 'x').metadata;
    world.store.patch('x', { metadata: { uid: must(uid) }, spec: { holderIdentity } });
  }

  it.each(['old-replica', 'old-1f9a3c21', '', null])(
    'is reported if it is set to %j, until the remedy passes the lock on',
    async (identity) => {
      const held = await contend();
      overwrite(identity);
      await world.time.advance(5_000);
      expect(held.valid).toBe(true);
      held.releaseRequested.addEventListener('abort', () => void held.release());
      await expectCure(problem('holder-edited').remedy);
    },
  );

  it('is not reported if a shared release has left it outdated', async () => {
    const share = (process: VirtualProcess) =>
      world.time.settled(process.acquire('x', {}, { mode: 'shared' }));
    const [a, b] = [await share(world.a), await share(world.b)];
    await world.time.advance(20_000);
    const shown = peek(world, 'x').spec?.holderIdentity;
    await world.time.settled((shown?.startsWith('a-') ? a : b).release());
    expect(peek(world, 'x').spec?.holderIdentity).toBe(shown);
    expect(problemsOf()).toEqual([]);
    overwrite('old-replica');
    expect(problem('holder-edited').cause).toContain('"old-replica"');
  });
});

describe('a long hold', () => {
  async function heldLong() {
    const held = await contend();
    await world.time.advance(MINUTE);
    return { held, remedy: problem('held-long').remedy };
  }

  it('is ended by a release request', async () => {
    const { held, remedy } = await heldLong();
    held.releaseRequested.addEventListener('abort', () => void held.release());
    await expectCure(remedy.slice(0, 1));
  });

  it("is ended by deleting the holder's Pod", async () => {
    await expectCure((await heldLong()).remedy.slice(1, 2));
  });

  it('is ended by force once the holder has ended, and a repeated command spares the next holder', async () => {
    const force = (await heldLong()).remedy.slice(2);
    world.a.crash();
    await expectCure(force);
    await expect(apply(force)).rejects.toThrow('there is none');
    expect(world.holders('x')).toHaveLength(1);
  });
});

describe('the remedy ends the problem of', () => {
  it.each(['closes', 'is killed'])(
    'an unreadable holder that %s when its Pod is deleted',
    async (end) => {
      await contend();
      world.store.editByHand('x', {
        annotations: { [HOLDER_PREFIX + must(world.holders('x')[0])]: '?' },
      });
      const [stop, ...removal] = problem('holder-unreadable').remedy;
      if (end === 'is killed') world.a.crash();
      expect(await world.time.settled(outcomeOf(world.c.acquire('x')))).toBe('UNREADABLE_RECORD');
      expect(granted).toEqual([]);
      await apply(end === 'closes' ? [stop] : removal);
      // The earlier wait has failed with the same error.
      await wait(world.b);
      expect(granted).toEqual(['b']);
      expect(problemsOf()).toEqual([]);
    },
  );

  it('an unreadable waiter', async () => {
    const held = await contend();
    world.store.editByHand('x', { annotations: { [`${QUEUE_PREFIX}ff-1`]: '?' } });
    await apply(problem('waiter-unreadable').remedy);
    expect(problemsOf()).toEqual([]);
    expect(held.valid).toBe(true);
  });

  it('an abandoned attempt', async () => {
    await wait(world.a);
    world.a.crash();
    world.store.editByHand(sessionName('a'), {
      annotations: { [VOID_ANNOTATION]: must(world.holders('x')[0]) },
    });
    await apply(problem('session-abandoned').remedy);
    expect(world.holders('x')).toEqual([]);
  });

  it.each<[string, number, HoldSpec | undefined]>([
    ['lock-paused', 0, undefined],
    ['lock-paused', 0, { mode: 'permit', of: 3, weight: 2 }],
    ['too-few-permits', 1, { mode: 'permit', of: 3, weight: 2 }],
  ])('%s, with the limit %i and the options %j', async (kind, limit, spec) => {
    const held = await contend(spec);
    const { casContext } = adminTools(world);
    const lock = must(await world.time.settled(findLockToPause(casContext, 'x')));
    await world.time.settled(resize(casContext, lock, limit));
    await world.time.settled(held.release());
    await world.time.advance(MINUTE);
    expect(problem(kind).severity).toBe('warning');
    await expectCure(problem(kind).remedy);
  });

  it.each([
    ['holder a', 1, 3],
    ['next waiter b', 3, 1],
  ])('a lower limit of its %s', async (who, ofHolder, ofWaiter) => {
    // Not by `acquire` of the processes, whose invariant does not know that a resize raises a limit.
    await world.time.settled(world.a.locks.semaphore('x', ofHolder).acquire());
    const waiting = world.b.locks.semaphore('x', ofWaiter).acquire();
    void outcomeOf(waiting.then(() => granted.push('b')));
    await world.time.advance(2_000);
    const { cause, severity, remedy } = problem('lower-limit');
    expect(cause).toMatch(new RegExp(`limited to 1 permit by its ${who}.* others allow 3`));
    expect(severity).toBe('info');
    await expectCure(remedy.slice(1, 2));
  });

  it.each(['overdue', 'missing'])(
    'a writer ahead of a reader, if its session is %s',
    async (state) => {
      await world.time.settled(world.a.acquire('x', {}, { mode: 'shared' }));
      await wait(world.b);
      world.b.crash();
      if (state === 'missing') deleteSessions(world, world.b);
      await world.time.advance(2 * TTL);
      await wait(world.c, { mode: 'shared' });
      await expectCure(problem('waiter-ended').remedy, 'c');
    },
  );

  it('a waiter that does not take a free lock, for a reason that the Leases do not show', async () => {
    await contend();
    world.injectEach(on('b', undefined, 'x'), FAILS);
    world.a.crash();
    world.store.editByHand('x', {
      annotations: { [HOLDER_PREFIX + must(world.holders('x')[0])]: null },
    });
    await world.time.advance(MINUTE);
    const { severity, remedy } = problem('unexplained');
    expect(severity).toBe('warning');
    await apply(remedy);
    await wait(world.c);
    // The waiter was killed, so its session has to expire.
    await world.time.advance(TTL + MINUTE);
    expect(granted).toEqual(['c']);
    expect(problemsOf()).toEqual([]);
  });

  it('an election whose program was removed', async () => {
    await world.time.settled(world.a.lead(world.a.election('x')));
    world.a.crash();
    await world.time.advance(2 * TTL);
    await apply(problem('no-leader').remedy);
    expect(problemsOf()).toEqual([]);
  });

  it('a deadlock', async () => {
    await world.time.settled(world.b.acquire('y'));
    await contend();
    await wait(world.a, undefined, 'y');
    await world.time.advance(MINUTE);
    expect(problemsOf()).toHaveLength(1);
    await apply(problem('deadlock').remedy);
    expect(granted).toHaveLength(1);
    expect([...problemsOf('x'), ...problemsOf('y')]).toEqual([]);
  });

  it.each(['not-renewed', 'not-deleted'])('a session that is %s', async (kind) => {
    await wait(world.a);
    world.a.crash();
    const name = sessionName('a');
    if (kind === 'not-deleted') revokeByHand('a');
    await world.time.advance(3 * TTL);
    await apply(problem(kind, name).remedy);
    expect(world.store.names()).toEqual([]);
  });
});

describe('a job has no problem any more', () => {
  const job = () => world.a.schedules.job('report', EVERY_MINUTE);
  const lastCommand = (kind: string) => problem(kind, 'report').remedy.at(-1)?.command?.slice(1, 3);

  it('when it was late, and a process is started', async () => {
    const runner = world.crew.start('runner');
    await world.time.advance(MINUTE);
    runner.crash();
    await world.time.advance(5 * MINUTE);
    problem('late', 'report');
    world.crew.start('next');
    await world.time.advance(MINUTE);
    expect(problemsOf('report')).toEqual([]);
  });

  it('when it was paused, and is resumed', async () => {
    world.crew.start('runner');
    await world.time.advance(MINUTE);
    await world.time.settled(job().pause());
    await world.time.advance(5 * MINUTE);
    expect(lastCommand('paused')).toEqual(['resume', 'report']);
    await world.time.settled(job().resume());
    expect(problemsOf('report')).toEqual([]);
  });

  it('when it had failed, and is triggered after the fix', async () => {
    const { crew } = world;
    crew.work = () => Promise.reject(new Error('no paper'));
    crew.start('runner');
    await world.time.advance(MINUTE / 2);
    expect(lastCommand('failing')).toEqual(['trigger', 'report']);
    crew.work = () => undefined;
    await world.time.settled(job().trigger());
    await world.time.advance(2_000);
    expect(problemsOf('report')).toEqual([]);
  });
});
