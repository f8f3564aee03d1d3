import { stripTypeScriptTypes } from 'node:module';
import { compileFunction } from 'node:vm';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';
import { must } from '../support/world/helpers.ts';

const PAGE = 'docs/guides/locks.md';
const TTL_MS = 15_000;

let cluster: TestCluster;

beforeEach(() => {
  cluster = new TestCluster();
});

afterEach(() => cluster[Symbol.asyncDispose]());

/** Runs code of the manual, and returns the value of `result`. `globals` also replace its imports. */
function evaluate(code: string, result: string, globals: object): unknown {
  const body = stripTypeScriptTypes(code).replaceAll(/^(import|await) .*$/gm, '');
  const program = compileFunction(`${body}; return ${result}`, Object.keys(globals));
  return Reflect.apply(program, undefined, Object.values(globals));
}

describe('the limit for each tenant', () => {
  interface Tenant {
    readonly id: string;
    readonly limit: number;
  }

  /** Three replicas that run the recipe. An export takes one second. */
  function replicas() {
    const running = new Map<string, number>();
    const peaks = new Map<string, number>();
    const count = (id: string, change: number): void => {
      for (const key of [id, 'all']) {
        running.set(key, (running.get(key) ?? 0) + change);
        peaks.set(key, Math.max(peaks.get(key) ?? 0, must(running.get(key))));
      }
    };
    const processes = ['a', 'b', 'c'].map((name) => cluster.process(name));
    const exportIn = async ({ leasehold }: TestProcess, tenant: Tenant): Promise<void> => {
      const writeReport = async (): Promise<void> => {
        count(tenant.id, 1);
        await pause(leasehold.clock, 1_000);
        count(tenant.id, -1);
      };
      const code = codeBlockWith(PAGE, 'allExports');
      const exportFor = evaluate(code, 'exportFor', { leasehold, writeReport });
      await (exportFor as (one: Tenant) => Promise<void>)(tenant);
    };
    const start = (tenant: Tenant, calls: number): Promise<unknown> =>
      Promise.all(
        Array.from({ length: calls }, (_, index) => exportIn(must(processes[index % 3]), tenant)),
      );
    return { start, peaks };
  }

  it('keeps each tenant within its own limit, and all within the global one', async () => {
    const { start, peaks } = replicas();
    const large = ['x', 'y', 'z'].map((id) => start({ id, limit: 8 }, 24));
    await cluster.settled(Promise.all([start({ id: 'small', limit: 2 }, 9), ...large]));
    expect([peaks.get('small'), peaks.get('all')]).toEqual([2, 20]);
    for (const id of ['x', 'y', 'z']) expect(peaks.get(id)).toBeLessThanOrEqual(8);
  });

  it("does not let one tenant's backlog delay another tenant", async () => {
    const { start } = replicas();
    const backlog = start({ id: 'busy', limit: 3 }, 60);
    await cluster.advance('2s');
    let isDone = false;
    void start({ id: 'other', limit: 3 }, 3).then(() => (isDone = true));
    await cluster.advance('1500ms');
    expect(isDone).toBe(true);
    await cluster.settled(backlog);
  });

  it.each([
    [2, 5],
    [5, 2],
  ])('changes from %i to %i while exports run, without a failed call', async (from, to) => {
    const { start, peaks } = replicas();
    const before = start({ id: 'x', limit: from }, 12);
    await cluster.advance('500ms');
    expect(peaks.get('x')).toBe(from);
    const after = start({ id: 'x', limit: to }, 30);
    await cluster.settled(before);
    peaks.clear();
    await cluster.settled(after);
    expect(peaks.get('x')).toBe(to);
  });
});

describe.each([100, 6_000, 4 * TTL_MS])(
  'the rate limit with an interval of %i ms',
  { tags: 'long' },
  (interval) => {
    const faults: Record<string, (holder: TestProcess, all: TestProcess[]) => unknown> = {
      'without a fault': () => undefined,
      'after a kill': (holder) => holder.crash(),
      'in a shutdown': (holder) => cluster.settled(holder.leasehold.close()),
      'when its holder is cut off': (holder) => disconnect([holder]),
      'in an outage': (_, all) => disconnect(all),
    };

    async function disconnect(processes: readonly TestProcess[]): Promise<void> {
      for (const process of processes) process.disconnect();
      await cluster.advance(TTL_MS + 5_000);
      for (const process of processes) process.reconnect();
    }

    it.each(Object.entries(faults))('holds %s', async (_, fault) => {
      const code = codeBlockWith(PAGE, 'waitForTurn').replace('= 100', `= ${interval}`);
      const starts: number[] = [];
      let holder: TestProcess | undefined;
      const processes = ['a', 'b', 'c'].map((name) => cluster.process(name));
      for (const process of processes) {
        const { leasehold } = process;
        const setTimeout = async (ms: number, _: null, { signal }: { signal: AbortSignal }) => {
          holder = process;
          await pause(leasehold.clock, ms, signal);
          signal.throwIfAborted();
        };
        const turn = evaluate(code, 'waitForTurn', {
          leasehold,
          setTimeout,
        }) as () => Promise<void>;
        for (let call = 0; call < 10; call += 1) {
          turn().then(
            () => starts.push(leasehold.clock.wall()),
            () => undefined,
          );
        }
      }
      await cluster.advance(3.1 * interval);
      expect(starts).toHaveLength(3);
      await fault(must(holder), processes);
      await cluster.advance(2 * TTL_MS + 20 * interval);
      expect(starts.length).toBeGreaterThanOrEqual(20);
      const gaps = starts.slice(1).map((start, index) => start - must(starts[index]));
      expect(Math.min(...gaps)).toBeGreaterThanOrEqual(interval);
    });
  },
);
