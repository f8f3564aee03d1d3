import { expect, it } from 'vitest';
import { parseRecord } from '../../../src/protocol/record.ts';
import { must, TTL } from '../support/world/helpers.ts';
import { contended } from '../support/world/locked.ts';

it('a full cache of sessions evicts the oldest one that no waiter observes', async () => {
  const { time, store, a, b, waiting } = await contended(5_000);
  const holder = must(parseRecord(must(store.peek('x'))).holders[0]);
  const missing = { ...holder, session: 'missing' };
  expect(await time.settled(b.deaths.provenDeadNow(missing, 'y'))).toBe(true);
  const aborted = AbortSignal.abort();
  for (let index = 0; index < 2_000; index += 1)
    await b.deaths.refresh({ ...holder, session: `s${index}` }, aborted);
  expect(b.deaths.isDead(missing)).toBe(false);

  a.crash();
  expect((await time.settled(waiting, TTL + 1_000)).valid).toBe(true);
});
