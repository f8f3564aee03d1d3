import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { readRequest } from '../../../src/sidecar/request.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { pause } from '../../../src/util/clock.ts';
import { failure } from '../support/diagnostics.ts';
import { rejection } from '../support/world/helpers.ts';
import { SidecarPod } from '../support/world/sidecars.ts';
import { World } from '../support/world/world.ts';

test.each([
  [100, 1_000],
  [100, 10_000],
  [500, 200_000],
  [5_000, 100_000],
])(
  'waits of %i ms, %i ms apart, get past a dead holder but not a live one',
  async (timeout, gap) => {
    const { time, a, b } = new World();
    const isGranted = async (): Promise<boolean> => {
      for (let tries = 3 + 20_000 / gap; tries >= 1; tries -= 1) {
        if (
          await time.settled(
            b
              .lock('x')
              .acquire({ timeout })
              .catch(() => undefined),
          )
        )
          return true;
        await time.advance(gap);
      }
      return false;
    };
    await time.settled(a.acquire('x'));
    expect(await isGranted()).toBe(false);
    a.host.cut = true;
    expect(await isGranted()).toBe(true);
  },
);

describe('at the sidecar', () => {
  let cluster: TestCluster;
  let a: SidecarPod;
  let b: SidecarPod;

  beforeEach(() => {
    cluster = new TestCluster();
    [a, b] = [new SidecarPod(cluster, 'a', '30s'), new SidecarPod(cluster, 'b', '30s')];
    return () => cluster[Symbol.asyncDispose]();
  });

  /** Delays each API request by 40 ms. */
  function addLatency(): void {
    const request = Reflect.get(DirectRequests.prototype, 'request');
    const spy = vi.spyOn(DirectRequests.prototype, 'request');
    spy.mockImplementation(async function (this: DirectRequests, sent) {
      await pause(b.process.leasehold.clock, 40);
      return request.call(this, sent);
    });
    onTestFinished(() => spy.mockRestore());
  }

  async function crashAfter(request: string): Promise<void> {
    expect(await a.request(request)).toMatchObject({ status: 200 });
    a.process.crash();
    await cluster.advance('65s');
  }

  describe.each(['/locks/x', '/elections/x'])('a wait for %s below the API latency', (base) => {
    beforeEach(addLatency);

    test('succeeds if nobody holds, also right after a release', async () => {
      expect(await a.request(`POST ${base}?id=a&wait=10ms`)).toMatchObject({ status: 200 });
      expect(await b.request(`POST ${base}?wait=10ms`)).toMatchObject({ status: 423 });
      await a.request(`DELETE ${base}/a`);
      expect(await a.request(`POST ${base}?wait=10ms`)).toMatchObject({ status: 200 });
    });

    test('gets past a dead holder when it is repeated', async () => {
      await crashAfter(`POST ${base}`);
      expect(await b.request(`POST ${base}?wait=10ms`)).toMatchObject({ status: 423 });
      await cluster.advance('100s');
      expect(await b.request(`POST ${base}?wait=10ms`)).toMatchObject({ status: 200 });
    });
  });

  test('a timeout names the holder, and gives no advice on units', async () => {
    await a.request('POST /locks/x');
    const context = { arrivedAt: b.now, gone: new AbortController().signal };
    const waiting = b.sidecar.handle(readRequest('POST', '/locks/x?wait=100ms', ''), context);
    const error = await cluster.settled(rejection(Promise.resolve(waiting)));
    expect(error).toEqual(failure('TIMEOUT', /within 100 ms: held by a-[^;]*$/));
  });

  test('the first request for a job takes over from a dead Pod with a long TTL', async () => {
    const start = 'POST /jobs/x?every=5s&atMost=1h';
    await crashAfter(start);
    expect(await b.request(start)).toMatchObject({ status: 200 });
  });

  test('a slow takeover does not extend atLeast into the next tick', async () => {
    const tick = 'POST /locks/x?wait=0&atLeast=50s';
    await crashAfter(tick);
    expect(await b.request(`${tick}&id=b`)).toMatchObject({ status: 200, waited: 30 });
    await b.request('DELETE /locks/x/b');
    await cluster.advance('19s');
    expect(await b.request(tick)).toMatchObject({ status: 423 });
    await cluster.advance('2s');
    expect(await b.request(tick)).toMatchObject({ status: 200 });
  });

  test('two requests of one tick do not both succeed after a takeover that outlasts atLeast', async () => {
    const tick = 'POST /locks/x?wait=0&atLeast=10s';
    await crashAfter(tick);
    const first = b.send(`${tick}&id=b`);
    await cluster.advance('1s');
    const second = new SidecarPod(cluster, 'c').send(tick);
    expect(await cluster.settled(first)).toMatchObject({ status: 200 });
    await b.request('DELETE /locks/x/b');
    expect(await cluster.settled(second)).toMatchObject({ status: 423 });
  });
});
