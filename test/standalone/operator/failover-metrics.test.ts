import { expect, test } from 'vitest';
import { Metrics } from '../../../src/operator/metrics/metrics.ts';
import { pause } from '../../../src/util/clock.ts';
import { intercept, OperatorWorld } from './operator-world.ts';

test.each([
  { who: 'the operator', slow: 'waiter', method: 'PUT', lockDelay: 0 },
  {
    who: 'a waiter, before the response to the revocation',
    slow: 'operator',
    method: '',
    lockDelay: 0,
  },
  { who: "a waiter, before the operator's read", slow: 'operator', method: 'GET', lockDelay: 0 },
  { who: "a waiter, before the operator's write", slow: 'operator', method: 'PUT', lockDelay: 0 },
  { who: 'a waiter, after a lock delay', slow: 'operator', method: 'GET', lockDelay: 20_000 },
])(
  'a death counts once, and as fast, if the lock is granted by $who',
  async ({ slow, method, lockDelay }) => {
    const world = new OperatorWorld();
    const operator = world.leader();
    const [holder, waiter] = [await world.pod('holder'), await world.pod('waiter')];
    await world.time.settled(holder.leasehold.lock('x', { lockDelay }).acquire());
    const next = waiter.leasehold.lock('x').acquire();
    await world.time.advance(6_000);
    const { requests, host } = slow === 'waiter' ? waiter : operator;
    intercept(requests, async (request, send) => {
      if (request.method === method && request.path.endsWith('/x')) await pause(host, 100);
      const response = await send();
      if (method === '') await pause(host, 100);
      return response;
    });
    await world.die(holder);
    await world.time.settled(next);
    await world.time.advance(500);
    const metrics = new Metrics(operator.host);
    for (const report of operator.reports) metrics.report(report);
    const lines = (await metrics.registry.metrics()).split('\n');
    expect(lines).toContain('leasehold_death_to_holder_seconds_count 1');
    expect(lines).toContain('leasehold_death_to_holder_seconds_bucket{le="5"} 1');
    expect(lines).toContain('leasehold_locks_lost_total{how="reclaimed"} 1');
  },
);
