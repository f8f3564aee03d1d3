import { beforeEach, describe, expect, test } from 'vitest';
import type { ConnectionEnd } from '../../../src/sidecar/connection.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { SidecarPod } from '../support/world/sidecars.ts';

let cluster: TestCluster;
let a: SidecarPod;
let b: SidecarPod;
const connections = new Map<string, (end: ConnectionEnd) => void>();

beforeEach(async () => {
  cluster = new TestCluster();
  [a, b] = [new SidecarPod(cluster, 'a'), new SidecarPod(cluster, 'b')];
  connections.clear();
  await Promise.all([register('p'), register('q')]);
  return () => cluster[Symbol.asyncDispose]();
});

async function register(id: string): Promise<number> {
  const { status } = await a.send(`POST /processes/${id}?port=1`, undefined, {
    dedicate: (_, onEnd) => void connections.set(id, onEnd),
  });
  return status;
}

function close(id: string, end: ConnectionEnd = 'fin'): void {
  connections.get(id)?.(end);
}

/** Returns the whole seconds until the other Pod holds. */
async function takeoverSeconds(base = '/locks/x'): Promise<number> {
  const from = b.now;
  expect(await b.request(`POST ${base}?wait=5m`)).toMatchObject({ status: 200 });
  return Math.floor((b.now - from) / 1_000);
}

describe.each(['/locks/x', '/servers/orders/locks/x', '/elections/x'])(
  'at %s, the end of a process',
  (base) => {
    beforeEach(() => void cluster.server('orders'));

    test('releases its hold after 3 s, also after a retry and a renewal', async () => {
      await a.request(`POST ${base}?id=a`, 'p');
      await a.request(`POST ${base}?id=a`, 'p');
      expect(await a.request(`PUT ${base}/a`)).toMatchObject({ status: 200 });
      close('p');
      expect(await takeoverSeconds(base)).toBe(3);
      expect(await a.request(`PUT ${base}/a`)).toMatchObject({ status: 410, code: 'LOST' });
    });

    test('lets another process of the same Pod take over after 3 s', async () => {
      await a.request(`POST ${base}`, 'p');
      const waiting = a.send(`POST ${base}`, undefined, { processId: 'q' });
      close('p');
      expect(await cluster.settled(waiting)).toMatchObject({ status: 200, waited: 3 });
    });

    test('ends its wait, and leaves the hold of another process', async () => {
      await a.request(`POST ${base}?id=a`, 'q');
      const waiting = a.send(`POST ${base}?id=b`, undefined, { processId: 'p' });
      close('p');
      expect(await cluster.settled(waiting)).toMatchObject({ status: 410 });
      expect(await a.request(`PUT ${base}/a`)).toMatchObject({ status: 200 });
      await a.request(`DELETE ${base}/a`);
      expect(await takeoverSeconds(base)).toBe(0);
    });
  },
);

test('the run of an ended process fails, so that another Pod can retry it', async () => {
  const start = 'POST /jobs/x?every=24h&atMost=1h&retries=1';
  await a.request(start, 'p');
  close('p');
  await cluster.advance(2_900);
  expect(await b.request(start)).toMatchObject({ status: 423 });
  await cluster.advance(200);
  expect(await b.request(start)).toMatchObject({ status: 200, tryNumber: 2 });
});

test('the lock of an ended process stays taken for 3 s and its lockDelay', async () => {
  await a.request('POST /locks/x?lockDelay=7s', 'p');
  close('p');
  expect(await takeoverSeconds()).toBe(10);
});

test.each([
  { base: '/locks/x', query: '', ttl: '15s', crashDelay: 0, seconds: 0 },
  { base: '/elections/x', query: '', ttl: '15s', crashDelay: 0, seconds: 0 },
  { base: '/locks/x', query: '?lockDelay=7s', ttl: '15s', crashDelay: 0, seconds: 7 },
  { base: '/locks/x', query: '', ttl: '5s', crashDelay: '3s', seconds: 1 },
  { base: '/elections/x', query: '', ttl: '5s', crashDelay: '3s', seconds: 3 },
])(
  'with --ttl $ttl and --crash-delay $crashDelay, $base$query passes on after $seconds s',
  async ({ base, query, ttl, crashDelay, seconds }) => {
    a = new SidecarPod(cluster, 'c', ttl, crashDelay);
    await register('p');
    await a.request(`POST ${base}${query}`, 'p');
    close('p');
    expect(await takeoverSeconds(base)).toBe(seconds);
  },
);

test.each([
  ['/locks/x', '', 3],
  ['/locks/x', '&lockDelay=7s', 10],
  ['/servers/orders/locks/x', '', 3],
])(
  'a release of %s%s with outcome=crashed takes effect after %i s',
  async (base, query, seconds) => {
    cluster.server('orders');
    const id = 'a'.repeat(16);
    await a.request(`POST ${base}?id=${id}${query}`);
    const release = `DELETE ${base}/${id}?outcome=crashed`;
    expect([await a.request(release), await a.request(release)]).toMatchObject([
      { status: 200 },
      { status: 200 },
    ]);
    expect(await a.request(`PUT ${base}/${id}`)).toMatchObject({ status: 410 });
    expect(await takeoverSeconds(base)).toBe(seconds);
  },
);

test('a sidecar that shuts down waits only 3 s for an ended process', async () => {
  await a.request('POST /locks/x', 'p');
  const closing = a.sidecar.close();
  close('p');
  expect(await takeoverSeconds()).toBe(3);
  await closing;
});

test('a POST that arrives after its process has ended acquires nothing', async () => {
  close('p');
  expect(await a.request('POST /locks/x', 'p')).toMatchObject({ status: 410 });
  expect(await register('r')).toBe(200);
  expect(await a.request('POST /locks/x?wait=0', 'r')).toMatchObject({ status: 200 });
});

describe('a lock is held until it expires', () => {
  test.each([
    ['POST /locks/x?id=a', 'q'],
    ['POST /locks/x?id=a', undefined],
    ['POST /locks/x?id=a&hold=30s', 'p'],
    ['PUT /locks/x/a', 'q'],
    ['PUT /locks/x/a', 'unknown'],
    ['PUT /locks/x/a?hold=30s', undefined],
    ['GET /locks/x/a', 'q'],
  ])('after %s by process %s', async (request, processId) => {
    await a.request('POST /locks/x?id=a', 'p');
    await a.request(request, processId);
    await a.request('POST /locks/x?id=a', 'p');
    close('p');
    close('q');
    expect(await takeoverSeconds()).toBe(30);
  });

  test('if its request sets hold', async () => {
    await a.request('POST /locks/x?hold=30s', 'p');
    close('p');
    expect(await takeoverSeconds()).toBe(30);
  });

  test('if its process stays connected but does not renew', async () => {
    await a.request('POST /locks/x', 'p');
    expect(await takeoverSeconds()).toBe(30);
  });

  test('after a reset, even if a new connection with the same id closes cleanly', async () => {
    await a.request('POST /locks/x', 'p');
    close('p', 'doubt');
    expect(await register('p')).toBe(200);
    close('p');
    expect(await takeoverSeconds()).toBe(30);
  });
});

test('the id of a connected or ended process cannot be registered again', async () => {
  close('p');
  expect([await register('p'), await register('q')]).toEqual([409, 409]);
});

test('at most 1,000 processes are connected, and others still get locks', async () => {
  for (let count = 2; count < 1_000; count += 1) await register(String(count));
  expect(await register('r')).toBe(429);
  expect(await a.request('POST /locks/x')).toMatchObject({ status: 200 });
  close('p');
  expect(await register('r')).toBe(200);
});

test('the headers state the TTL, and name a process that is not connected', () => {
  close('p', 'doubt');
  expect(a.sidecar.headers('q')).toEqual({ 'leasehold-ttl': '15' });
  expect(a.sidecar.headers('p')).toMatchObject({ 'leasehold-process-unknown': 'p' });
});

describe('a job of a connected process that overruns atMost', () => {
  const START = 'POST /jobs/x?every=1m&atMost=5s';

  beforeEach(async () => {
    await a.request(`${START}&id=a`, 'p');
    await cluster.advance('3m');
  });

  test('keeps its run until the DELETE, and lists the ticks that it has blocked', async () => {
    expect(await a.request('PUT /jobs/x/a')).toEqual({ status: 410, code: 'EXPIRED' });
    expect(await b.request(START)).toMatchObject({ status: 423 });
    await a.finish('/jobs/x/a', 'done');
    expect(await b.request('GET /jobs/x')).toMatchObject({
      unfinishedTicks: [{ outcome: 'missed' }, { outcome: 'missed' }, { outcome: 'timed-out' }],
    });
    expect(await b.request(START)).toMatchObject({ status: 200 });
  });

  test.each<[string, () => unknown, string]>([
    ['the process ends', () => close('p'), '5s'],
    ['its connection breaks', () => close('p', 'doubt'), '1m'],
    ['the sidecar shuts down', () => void a.sidecar.close(), '8s'],
    ['15 minutes have passed', () => cluster.advance('12m'), '10s'],
  ])('loses its run when %s', async (_, act, within) => {
    await act();
    expect(await b.request('GET /jobs/x')).toMatchObject({ state: 'running' });
    await cluster.advance(within);
    expect(await b.request('GET /jobs/x')).toMatchObject({ lastRuns: [{ outcome: 'timed-out' }] });
    expect(await b.request(START)).toMatchObject({ status: 200 });
  });
});
