import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { WaitGraph, type ContendedLock, type SessionWait } from '../../../src/protocol/deadlock.ts';
import { parseEntry, type Entry } from '../../../src/protocol/entry.ts';
import { WAITS_ANNOTATION } from '../../../src/protocol/lease.ts';
import { mayHoldBeside, type Mode } from '../../../src/protocol/mode.ts';
import { formatWaits, waitsOf, type Wait } from '../../../src/protocol/waits.ts';
import { must } from '../support/world/helpers.ts';
import { forAll } from '../fuzz/budget.ts';
import { ago, entry as entryText } from '../support/leases.ts';

interface LockMode {
  readonly mode: Mode;
  readonly weight?: number;
  readonly of?: number;
}

/** Builds a holder or waiter entry of a lock for the task with the number `task`. */
function entry(task: number, lock: string, ask: LockMode): Entry {
  const id = `${lock}-${task}`;
  const words = { uid: `uid-${task}`, since: ago(8), ...ask };
  return must(parseEntry(id, entryText(`s${task}`, words)));
}

const EXCLUSIVE: LockMode = { mode: 'exclusive' };

function lock(name: string, holders: readonly Entry[], queue: readonly Entry[]): ContendedLock {
  return { namespace: 'ns', lease: name, name, holders, queue, resized: undefined };
}

/**
 * Builds the wait record that a session publishes for deadlock detection. The record says that the task waits for the
 * lock `name` and holds the locks in `keeps`.
 */
function waits(task: number, name: string, keeps: readonly string[]): SessionWait {
  const tag = `-${task}`;
  return {
    kind: 'yields',
    number: 1,
    session: `s${task}`,
    namespace: 'ns',
    lock: name,
    behind: name + tag,
    keeps: keeps.map((kept) => kept + tag),
  };
}

describe('deadlock detection', () => {
  it('reports no cycle within one process if it is unknown which task holds each lock', () => {
    const locks = [
      lock('x', [entry(1, 'x', { mode: 'shared' })], [entry(1, 'x', EXCLUSIVE)]),
      lock('y', [entry(2, 'y', EXCLUSIVE)], [entry(1, 'y', EXCLUSIVE)]),
    ];
    const all = [waits(1, 'x', ['x']), waits(1, 'y', ['x'])].map((wait): SessionWait => ({
      ...wait,
      kind: 'process',
    }));
    expect([...new WaitGraph(locks, all).cycles()]).toEqual([]);
  });

  it('ignores a cycle that includes a holder entry in an unknown, newer format', () => {
    const newer = { ...entry(1, 'x', EXCLUSIVE), version: 2 };
    const all = [waits(1, 'y', ['x']), waits(2, 'x', ['y'])];
    for (const holder of [newer, entry(1, 'x', EXCLUSIVE)]) {
      const locks = [
        lock('x', [holder], [entry(2, 'x', EXCLUSIVE)]),
        lock('y', [entry(2, 'y', EXCLUSIVE)], [entry(1, 'y', EXCLUSIVE)]),
      ];
      const cycles = [...new WaitGraph(locks, all).cycles()];
      expect(cycles).toHaveLength(holder === newer ? 0 : 1);
    }
  });

  it('finds a cycle if and only if some tasks can never proceed', { tags: 'long' }, async () => {
    await forAll(3_000, [arbitraryTasks()], (tasks) => {
      const { locks, all } = stateOf(tasks);
      const graph = new WaitGraph(locks, all);
      const stuck = stuckSessions(tasks, locks);
      const inCycles = all.filter((wait) => graph.cycleThrough(wait) !== undefined);
      const reported = [...graph.cycles()].flat();
      for (const { session } of [...inCycles, ...reported.map(({ wait }) => wait)]) {
        expect(stuck).toContain(session);
      }
      expect(inCycles.length > 0).toBe(stuck.size > 0);
      expect(reported.length > 0).toBe(stuck.size > 0);
    });
  });
});

interface Task {
  readonly number: number;
  /** The mode in which the task holds each lock. An element is undefined if the task does not hold that lock. */
  readonly holds: readonly (LockMode | undefined)[];
  readonly waits: { readonly lock: number; readonly ask: LockMode } | undefined;
}

const LOCKS = ['a', 'b', 'c', 'd'];
/** The number of permits of the last lock in `LOCKS`, which is a semaphore. */
const PERMITS = 3;

function arbitraryTasks(): fc.Arbitrary<readonly Task[]> {
  const ask = (index: number): fc.Arbitrary<LockMode> =>
    index === LOCKS.length - 1
      ? fc
          .integer({ min: 1, max: PERMITS })
          .map((weight) => ({ mode: 'permit', weight, of: PERMITS }))
      : fc.constantFrom<LockMode>({ mode: 'exclusive' }, { mode: 'shared' });
  const wait = fc
    .nat(LOCKS.length - 1)
    .chain((index) => ask(index).map((asked) => ({ lock: index, ask: asked })));
  const one = fc.record({
    holds: fc.tuple(...LOCKS.map((_, index) => fc.option(ask(index), { nil: undefined, freq: 1 }))),
    waits: fc.option(wait, { nil: undefined, freq: 4 }),
  });
  return fc
    .array(one, { minLength: 2, maxLength: 6 })
    .map((tasks) => tasks.map((task, number) => ({ number, ...task })));
}

/**
 * Builds the locks that these tasks hold and wait for. If two tasks want to hold a lock in conflicting modes, only the
 * earlier task holds it.
 */
function stateOf(tasks: readonly Task[]) {
  const locks = LOCKS.map((name, index) => {
    const holders: Entry[] = [];
    for (const { number, holds } of tasks) {
      const asked = holds[index];
      const candidate = asked && entry(number, name, asked);
      if (candidate && mayHoldBeside(holders, candidate, undefined)) holders.push(candidate);
    }
    const queue = tasks.flatMap(({ number, waits: waiting }) => {
      const isHolder = holders.some(({ session }) => session === `s${number}`);
      const isHere = waiting?.lock === index && !isHolder;
      return isHere ? [entry(number, name, waiting.ask)] : [];
    });
    return lock(name, holders, queue);
  });
  const all = locks.flatMap(({ lease, queue }) =>
    queue.map(({ session }): SessionWait => {
      const held = locks.filter(({ holders }) => holders.some((one) => one.session === session));
      return waits(
        Number(session.slice(1)),
        lease,
        held.map((one) => one.lease),
      );
    }),
  );
  return { locks, all: all.filter(({ keeps }) => keeps.length > 0) };
}

/**
 * The reference model for deadlock detection. Every task that can proceed finishes and releases its locks. Returns the
 * sessions that are still waiting afterwards.
 */
function stuckSessions(
  tasks: readonly Task[],
  locks: readonly ContendedLock[],
): ReadonlySet<string> {
  const now = locks.map(({ holders, queue }) => ({ holders: [...holders], queue: [...queue] }));
  for (let isMoving = true; isMoving;) {
    isMoving = false;
    for (const one of now) {
      const [head] = one.queue;
      if (!head || !mayHoldBeside(one.holders, head, undefined)) continue;
      one.holders.push(head);
      one.queue.shift();
      isMoving = true;
    }
    for (const { number } of tasks) {
      const isIt = ({ session }: Entry): boolean => session === `s${number}`;
      if (now.some(({ queue }) => queue.some(isIt))) continue;
      for (const one of now) one.holders = one.holders.filter((holder) => !isIt(holder));
    }
    isMoving ||= now.some(
      ({ holders, queue }) => queue[0] !== undefined && mayHoldBeside(holders, queue[0], undefined),
    );
  }
  return new Set(now.flatMap(({ queue }) => queue.map(({ session }) => session)));
}

describe('the session annotation that lists awaited locks', () => {
  const read = (text: string): readonly Wait[] =>
    waitsOf({ metadata: { name: 's', annotations: { [WAITS_ANNOTATION]: text } } });

  it('is parsed without its malformed items, and is truncated to the size limit when written', async () => {
    const known = '1:inside:ns/x:0a-1:0a-2';
    expect(read(`2:guessed:ns/x:0a-1:0a-2 ${known} x 3:inside:ns/x:0a-1:`)).toHaveLength(1);
    expect(read(`${known},,0a-3`)).toEqual([]);
    await forAll(100, [fc.string()], (text) => void read(text));
    const [one] = read(known);
    const text = formatWaits(
      Array.from({ length: 1_000 }, () => one).flatMap((each) => each ?? []),
    );
    expect(text.length).toBeLessThan(8_193);
    expect(read(text).length).toBeGreaterThan(300);
  });
});
