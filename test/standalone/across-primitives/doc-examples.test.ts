import { compileFunction } from 'node:vm';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { untilAborted, type Leadership } from '../../../src/index.ts';
import { TestCluster, type TestProcess } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';
import { outcomeOf } from '../support/world/helpers.ts';

let cluster: TestCluster;

beforeEach(() => {
  cluster = new TestCluster();
});

afterEach(() => cluster[Symbol.asyncDispose]());

/** Runs a code block of the manual. `globals` also replace its imports. */
function run(block: string, { leasehold }: TestProcess, globals: object): Promise<string> {
  const all = { leasehold, ...globals };
  const code = block.replaceAll(/^import .*$/gm, '');
  const program = compileFunction(`return (async () => {${code}})()`, Object.keys(all));
  return outcomeOf(Reflect.apply(program, undefined, Object.values(all)) as Promise<void>);
}

async function sleep(
  { leasehold }: TestProcess,
  delay: number,
  signal: AbortSignal,
): Promise<void> {
  await pause(leasehold.clock, delay, signal);
  signal.throwIfAborted();
}

test('the token refresh of the manual spends its token once, although its process shuts down', async () => {
  let stored = { expiresAt: 0 };
  let refreshes = 0;
  const [first, second] = [cluster.process('a'), cluster.process('b')];
  for (const process of [first, second]) {
    void run(codeBlockWith('docs/guides/stopping-work.md', 'refreshTokens'), process, {
      loadTokens: () => stored,
      saveTokens: (tokens: typeof stored) => (stored = tokens),
      refreshTokens: async (_: unknown, signal: AbortSignal) => {
        refreshes += 1;
        await sleep(process, 3_000, signal);
        return { expiresAt: Infinity };
      },
    });
    await cluster.advance('1s');
  }
  await cluster.settled(first.leasehold.close());
  await cluster.advance('10s');
  expect([refreshes, stored.expiresAt]).toEqual([1, Infinity]);
});

test('the consumer of the manual retries its start while the source is occupied, also in a later term', async () => {
  const process = cluster.process('a');
  let source = 'occupied';
  const outcome = run(codeBlockWith('docs/guides/elections.md', 'attempt'), process, {
    console: { error: () => undefined },
    setTimeout: (delay: number, _: null, { signal }: Leadership) => sleep(process, delay, signal),
    lead: ({ signal }: Leadership) => {
      if (source === 'occupied') throw new Error('the replication slot is active');
      source = 'consumed';
      return untilAborted(signal);
    },
  });
  await cluster.advance('12s');
  await cluster.settled(process.leasehold.election('orders').resign());
  await cluster.advance('90s');
  source = 'free';
  await cluster.advance('5s');
  expect(source).toBe('consumed');
  await cluster.settled(process.leasehold.close());
  expect(await cluster.settled(outcome)).toBe('done');
});

test.each([
  ['stable', /^new/],
  ['canary', /^old/],
])(
  'with the health check of the manual and a new %s Pod, the next leader is %s',
  async (role, next) => {
    const start = async (name: string, label: string, age: string): Promise<TestProcess> => {
      const process = cluster.process(name);
      void run(codeBlockWith('docs/guides/elections.md', 'canary'), process, {
        readFile: () => label,
        lead: ({ signal }: Leadership) => untilAborted(signal),
      });
      await cluster.advance(age);
      return process;
    };
    const leader = await start('leader', 'stable', '1s');
    await start('old', 'stable', '2m');
    await start('new', role, '5s');
    await cluster.settled(leader.leasehold.close());
    await cluster.advance('5s');
    expect(cluster.leader('controller')).toMatch(next);
  },
);
