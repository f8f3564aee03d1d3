// @module-tag long
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  WaitGraph,
  cycleText,
  type ContendedLock,
  type Cycle,
  type SessionWait,
} from '../../../src/protocol/deadlock.ts';
import { parseEntry, type Entry } from '../../../src/protocol/entry.ts';
import { forAll } from './budget.ts';

const LOCKS = 4;
const ATTEMPTS = 8;
const SESSIONS = 3;

/**
 * Returns the id of a lock attempt. The id starts with the number of the attempt's session. The same id may appear
 * several times in the generated locks.
 */
const idOf = (attempt: number): string => `0${attempt % SESSIONS}-${attempt + 1}`;

const entry: fc.Arbitrary<Entry> = fc
  .tuple(
    fc.nat({ max: ATTEMPTS - 1 }),
    fc.constantFrom(
      'mode=exclusive',
      'mode=shared',
      'mode=permit weight=1 of=2',
      'mode=permit weight=2 of=2',
      'mode=later',
    ),
    fc.constantFrom(1, 1, 1, 1, 2),
  )
  .map(([attempt, how, version]) => {
    const session = `s${attempt % SESSIONS}`;
    const text = `v=${version} session=${session} uid=u ttl=15 ${how}`;
    const parsed = parseEntry(idOf(attempt), text);
    if (!parsed) throw new Error(text);
    return parsed;
  });

const locks: fc.Arbitrary<readonly ContendedLock[]> = fc
  .array(
    fc.record({
      holders: fc.array(entry, { maxLength: 3 }),
      queue: fc.array(entry, { maxLength: 4 }),
      resized: fc.option(fc.record({ limit: fc.nat({ max: 3 }), stated: fc.constant(2) }), {
        nil: undefined,
        freq: 1,
      }),
    }),
    { maxLength: LOCKS },
  )
  .map((all) =>
    all.map((one, index) => ({
      ...one,
      namespace: 'ns',
      lease: `lock-${index}`,
      name: `Lock ${index}`,
    })),
  );

const wait: fc.Arbitrary<SessionWait> = fc.record({
  number: fc.integer({ min: 1, max: 3 }),
  kind: fc.constantFrom('inside', 'awaited', 'yields', 'process'),
  session: fc.nat({ max: SESSIONS - 1 }).map((session) => `s${session}`),
  namespace: fc.constant('ns'),
  lock: fc.nat({ max: LOCKS }).map((lock) => `lock-${lock}`),
  behind: fc.nat({ max: ATTEMPTS }).map(idOf),
  keeps: fc.array(fc.nat({ max: ATTEMPTS }).map(idOf), { minLength: 1, maxLength: 3 }),
});

function expectCycle(cycle: Cycle): void {
  expect(new Set(cycle.map((member) => member.wait)).size).toBe(cycle.length);
  for (const [index, { wait: one, holds, waitsFor }] of cycle.entries()) {
    expect(`${one.namespace}/${one.lock}`).toBe(`${waitsFor.namespace}/${waitsFor.lease}`);
    // The next member of the cycle holds the lock that this member waits for.
    expect(cycle[(index + 1) % cycle.length]?.holds).toBe(waitsFor);
    expect(holds.holders.some(({ id }) => one.keeps.includes(id))).toBe(true);
    const everybody = [...waitsFor.holders, ...waitsFor.queue];
    expect(everybody.some(({ id }) => id === one.behind)).toBe(true);
  }
}

it('for arbitrary locks, every reported deadlock is a cycle, and no waiter is part of two reported cycles', async () => {
  let found = 0;
  await forAll(3_000, [locks, fc.array(wait, { maxLength: 8 })], (all, waits) => {
    const graph = new WaitGraph(all, waits);
    const inCycles = waits.filter((one) => {
      const cycle = graph.cycleThrough(one);
      if (!cycle) return false;
      expect(cycle[0].wait).toBe(one);
      expectCycle(cycle);
      return true;
    });
    const reported = [...graph.cycles()];
    for (const cycle of reported) expect(cycleText(cycle)).toContain('waits for');
    const members = reported.flatMap((cycle) => cycle.map((member) => member.wait));
    expect(new Set(members).size).toBe(members.length);
    expect(reported.length > 0).toBe(inCycles.length > 0);
    found += reported.length;
  });
  expect(found).toBeGreaterThan(100);
});
