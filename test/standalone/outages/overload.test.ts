// @module-tag long
import { afterAll, expect, it } from 'vitest';
import { Build } from '../sweep/build.ts';
import { CELL_SECONDS, type Cell } from '../sweep/cells.ts';
import { meanOf, verdictOf } from '../sweep/verdict.ts';

const checkout = new Build();
afterAll(() => checkout[Symbol.asyncDispose]());

function run(fault: Cell['fault'], callers: Cell['callers'], latencyMs: number, perSecond: number) {
  return checkout.run({ fault, callers, latencyMs, perSecond });
}

/** The free locks that 16 connections carry during a cell, at 800 ms per request. */
const CAPACITY = 10 * CELL_SECONDS;
const OVERLOADED = 'this process is overloaded .* lock server';

it('calls at three times the capacity keep 90 percent of it, and their TIMEOUT names the overload', async () => {
  const { successes, lostHolds, errors } = await run('healthy', 'timeout', 800, 30);
  expect(successes).toBeGreaterThan(0.9 * CAPACITY);
  expect(lostHolds).toBe(0);
  expect(errors[0]).toMatch(new RegExp(`^TIMEOUT: .*${OVERLOADED}`));
});

it('tries at three times the capacity are not sent too late, and fail with the overload', async () => {
  const { successes, requests, errors } = await run('healthy', 'try', 800, 30);
  expect(successes).toBeGreaterThan(0.9 * CAPACITY);
  expect(requests / successes).toBeLessThan(2.25);
  expect(errors[0]).toMatch(new RegExp(`^API_UNREACHABLE: .*${OVERLOADED}`));
});

it('lockAll at three times the capacity keeps 90 percent of it', async () => {
  const { successes } = await run('healthy', 'lockAll', 800, 15);
  expect(2 * successes).toBeGreaterThan(0.9 * CAPACITY);
});

it('a batch costs two requests per lock beside the renewals, and causes no warning', async () => {
  const result = await run('healthy', 'batch', 400, 5);
  expect(result).toMatchObject({ successes: 200, warnings: 0 });
  expect(result.requests).toBeLessThan(2 * 200 + 40);
});

it.each(['timed-batch', 'try-batch'] as const)(
  'a %s succeeds if its CREATEs alone fit into the time limit',
  async (callers) => {
    const result = await run('healthy', callers, 400, 4);
    expect(result).toMatchObject({ successes: 160, warnings: 0 });
  },
);

it.each([
  ['each request takes 1.2 s', 'healthy', 1_200, 5],
  ['each CREATE takes 3 s', 'slow-create', 50, 1],
  ['API Priority and Fairness queues each request for 2.8 s', 'apf-queue', 50, 0.5],
] as const)('no call fails and no hold is lost if %s', async (_, fault, latencyMs, perSecond) => {
  expect(await run(fault, 'timeout', latencyMs, perSecond)).toMatchObject({
    successes: perSecond * CELL_SECONDS,
    lostHolds: 0,
  });
});

it('lost requests are hedged again soon after a stall', async () => {
  const { successes } = await run('stalls-and-loss', 'timeout', 50, 4);
  expect(successes).toBeGreaterThan(0.96 * 4 * CELL_SECONDS);
});

it.each([
  [96, 0, 'ok'],
  [94, 0, 'WORSE'],
  [100, 1, 'WORSE'],
])(
  'the sweep rates %i of 100 successes with %i lost holds as %s',
  (successes, lostHolds, verdict) => {
    const best = meanOf([
      { successes: 90, lostHolds: 0 },
      { successes: 110, lostHolds: 0 },
    ]);
    expect(verdictOf({ successes, lostHolds }, [{ successes: 0, lostHolds: 2 }, best])).toBe(
      verdict,
    );
  },
);

it('three clients whose calls time out on a slow API server lose no turn to the join backoff', async () => {
  expect((await run('apf-queue', 'contended', 50, 4)).successes).toBeGreaterThan(65);
});
