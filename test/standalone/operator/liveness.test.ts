import { beforeEach, describe, expect, it } from 'vitest';
import { noResponse, type Outcome } from '../../../src/kube/outcome.ts';
import { pause } from '../../../src/util/clock.ts';
import { refused } from '../sim/world/responses.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';
import { intercept, type TestOperator } from './operator-world.ts';

const MINUTE_MS = 60_000;

let world: PodLockWorld;
let leader: TestOperator;

beforeEach(async () => {
  world = new PodLockWorld();
  leader = await world.operate();
});

function never<T>(): Promise<T> {
  return new Promise(() => undefined);
}

/** Probes like the kubelet, and returns the distinct problems. */
async function probeFor(minutes: number, { operator } = leader): Promise<string[]> {
  const problems = new Set<string | undefined>();
  for (let ms = 0; ms < minutes * MINUTE_MS; ms += 10_000) {
    await world.time.advance(10_000);
    problems.add(operator.liveness.problem());
  }
  return [...problems].filter((problem) => problem !== undefined);
}

describe('the liveness probe succeeds', () => {
  it('in an idle cluster', async () => {
    expect(await probeFor(20)).toEqual([]);
  });

  it('while the API server is unreachable, and afterwards', { tags: 'long' }, async () => {
    await world.holderAndNext({ 'at-most': '1m' });
    leader.host.cut = true;
    expect(await probeFor(30)).toEqual([]);
    leader.host.cut = false;
    expect(await probeFor(10)).toEqual([]);
  });

  it.each([403, 429, 503])(
    'while the API server responds with %i',
    { tags: 'long' },
    async (status) => {
      const response = Promise.resolve<Outcome<never>>(
        status < 500
          ? refused(status, '', 'rejected')
          : { ...noResponse(new Error('unavailable')), status },
      );
      intercept(leader.requests, () => response);
      leader.requests.openWatch = () => response;
      await world.gated('job');
      expect(await probeFor(30)).toEqual([]);
    },
  );

  it('during a long reconcile that waits for a slow webhook', { tags: 'long' }, async () => {
    const standby = world.operator({ podLocks: true });
    leader.stop();
    for (let at = 0; at < 100; at += 1) await world.gated(`pod-${at}`);
    intercept(standby.requests, async ({ method }, send) => {
      if (method !== 'PATCH') return send();
      await pause(standby.host, 9_000);
      return refused(400, 'BadRequest', 'the webhook denied the request');
    });
    standby.lead();
    expect(await probeFor(15, standby)).toEqual([]);
  });
});

describe('the liveness probe fails after five minutes', () => {
  it('if a reconcile hangs, until that reconcile ends', async () => {
    const hang = Promise.withResolvers<undefined>();
    void leader.operator.monitor.measure('terms', () => hang.promise);
    expect(await probeFor(4)).toEqual([]);
    expect(await probeFor(2)).toEqual(['a reconcile of the controller terms makes no progress']);
    hang.resolve(undefined);
    expect(await probeFor(1)).toEqual([]);
  });

  it('if a request outlives its timeout', async () => {
    intercept(leader.requests, never);
    await world.gated('job');
    expect(await probeFor(4)).toEqual([]);
    expect(await probeFor(2)).toEqual([
      'the operator hangs and needs a restart: an API request neither completed nor timed out',
    ]);
  });

  it('if a watch neither receives data nor fails', async () => {
    // The informers then wait for ever for their reconnect.
    leader.host.schedule = () => () => undefined;
    expect(await probeFor(4)).toEqual([]);
    expect(await probeFor(4)).toContainEqual(expect.stringMatching(/^the watch of \/api/));
  });
});
