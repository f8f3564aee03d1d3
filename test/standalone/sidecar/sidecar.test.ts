import { beforeEach, describe, expect, test } from 'vitest';
import type { HttpResponse } from '../../../src/sidecar/http-server.ts';
import { toErrorResponse } from '../../../src/sidecar/http-error.ts';
import { readRequest } from '../../../src/sidecar/request.ts';
import { Sidecar } from '../../../src/sidecar/sidecar.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import type { TestProcess } from '../../../src/testing/test-process.ts';
import { seeded } from '../../../harness/util/random.ts';
import { withLongId } from '../support/world/sidecars.ts';

interface SidecarResponse {
  readonly status: number;
  readonly fence?: string;
  readonly heldFor: number;
  readonly waited: number;
  readonly releaseRequested?: string | null;
  readonly code?: string;
  /** The time until which the caller may rely on the lock, according to this response. */
  readonly until: number;
}

let cluster: TestCluster;
let pod: TestProcess;
let sidecar: Sidecar;
let other: TestProcess;

beforeEach(() => {
  cluster = new TestCluster();
  pod = cluster.process('pod');
  sidecar = new Sidecar(pod.leasehold, () => undefined);
  other = cluster.process('other');
  return () => cluster[Symbol.asyncDispose]();
});

/** Returns the virtual time, which is the same for all simulated processes. */
function now(): number {
  return other.leasehold.clock.now();
}

/** Sends a request such as `PUT /locks/x/a` to the sidecar. */
async function call(
  request: string,
  gone = new AbortController().signal,
  asked = sidecar,
): Promise<SidecarResponse> {
  const [method = '', url = ''] = request.split(' ');
  const sent = now();
  const response = await responseOf(asked, method, url, { arrivedAt: sent, gone });
  const body = response.json as Omit<SidecarResponse, 'status' | 'until'>;
  return { status: response.status, ...body, until: sent + (body.waited + body.heldFor) * 1_000 };
}

async function responseOf(
  asked: Sidecar,
  method: string,
  url: string,
  request: Parameters<Sidecar['handle']>[1],
): Promise<HttpResponse> {
  try {
    return await asked.handle(readRequest(method, withLongId(url), ''), request);
  } catch (error) {
    const { status, code } = toErrorResponse(error);
    return { status, json: { code }, text: '' };
  }
}

describe('the validity period (heldFor) in a sidecar response', () => {
  test('ends before another process gets the lock, even if the sidecar freezes', async () => {
    const { until } = await call('POST /locks/x?id=a&hold=10m');
    pod.pause();
    const next = await cluster.settled(other.leasehold.lock('x').acquire());
    expect(next.valid).toBe(true);
    expect(now()).toBeGreaterThan(until);
    pod.resume();
    expect(await call('PUT /locks/x/a')).toMatchObject({ status: 410, code: 'LOST' });
    expect(await call('GET /locks/x/a')).toMatchObject({ status: 410, code: 'LOST' });
  });

  test('is counted from the request time plus the reported wait time', async () => {
    const held = await other.leasehold.lock('x').acquire();
    const pending = call('POST /locks/x?id=a&wait=1m');
    await cluster.advance('40s');
    void held.release();
    const { waited, heldFor, until } = await cluster.settled(pending);
    expect(waited).toBeGreaterThanOrEqual(40);
    expect(heldFor).toBeGreaterThan(5);
    expect(heldFor).toBeLessThanOrEqual(12);
    expect(until - now()).toBeLessThanOrEqual(heldFor * 1_000);
  });

  test('never exceeds the requested hold duration, and does not shrink after a renewal with a shorter duration', async () => {
    const { until, heldFor } = await call('POST /locks/x?id=a&hold=9s');
    expect(heldFor).toBe(9);
    await cluster.advance('1s');
    expect(await call('PUT /locks/x/a?hold=1s')).toMatchObject({ status: 200, until });
    const next = other.leasehold.lock('x').acquire();
    await cluster.settled(next);
    expect(now()).toBeGreaterThanOrEqual(until);
  });
});

describe('an application that holds a lock through the sidecar', () => {
  test('loses the lock if it does not renew within the hold duration, although the sidecar is alive', async () => {
    await call('POST /locks/x?id=a&hold=20s');
    const next = other.leasehold.lock('x').acquire();
    await cluster.advance('19s');
    expect(cluster.holders('x')).toEqual(['pod']);
    expect(await call('GET /locks/x/a')).toMatchObject({ status: 200, heldFor: 1 });
    await cluster.advance('1s');
    expect(await call('GET /locks/x/a')).toMatchObject({ status: 410, code: 'EXPIRED' });
    await cluster.advance(2_999);
    expect(cluster.holders('x')).toEqual(['pod']);
    await cluster.advance(1);
    expect(cluster.holders('x')).toEqual(['other']);
    await next;
    expect(await call('PUT /locks/x/a')).toMatchObject({ status: 410, code: 'EXPIRED' });
    expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 410, code: 'EXPIRED' });
  });

  test('keeps the lock by renewing, and a renewal without a duration reuses the previous duration', async () => {
    const { fence } = await call('POST /locks/x?id=a&hold=1s');
    expect(await call('PUT /locks/x/a?hold=20s')).toMatchObject({ status: 200, fence });
    for (let turn = 0; turn < 10; turn += 1) {
      await cluster.advance('19s');
      expect(await call('PUT /locks/x/a')).toMatchObject({ status: 200, fence });
    }
  });
});

describe('a lost connection between the application and the sidecar', () => {
  test('does not cost the application its queue position if the application reconnects with the same id', async () => {
    const held = await other.leasehold.lock('x').acquire();
    const cut = new AbortController();
    const first = call('POST /locks/x?id=a', cut.signal);
    await cluster.advance('1s');
    const later = cluster.process('later').leasehold.lock('x').acquire();
    cut.abort();
    await first;
    await cluster.advance('4s');
    expect(cluster.waiters('x')).toEqual(['pod', 'later']);
    const again = call('POST /locks/x?id=a');
    await cluster.advance('10s');
    await held.release();
    const { fence } = await cluster.settled(again);
    expect(fence).toBeDefined();
    // A retry after a lost response gets the same fencing token.
    expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 200, fence });
    await call('DELETE /locks/x/a');
    expect((await cluster.settled(later)).valid).toBe(true);
  });

  test('cancels the wait after a few seconds if the application does not reconnect', async () => {
    const held = await other.leasehold.lock('x').acquire();
    const cut = new AbortController();
    const pending = call('POST /locks/x?id=a&wait=10m', cut.signal);
    await cluster.advance('1s');
    cut.abort();
    await pending;
    await cluster.advance('6s');
    expect(cluster.waiters('x')).toEqual([]);
    await held.release();
    // The lock was never granted, so the id can be reused.
    expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 200 });
  });

  test('makes the sidecar release a lock that is granted after the disconnect', async () => {
    const held = await other.leasehold.lock('x').acquire();
    const cut = new AbortController();
    const pending = call('POST /locks/x?id=a&hold=10m', cut.signal);
    await cluster.advance('1s');
    cut.abort();
    await pending;
    await held.release();
    const next = await cluster.settled(other.leasehold.lock('x').acquire({ timeout: '6s' }));
    await next.release();
    expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 200 });
  });
});

describe('a DELETE request that releases a lock through the sidecar', () => {
  test('is harmless when it arrives late or twice', async () => {
    expect(await call('DELETE /locks/x/unknown')).toMatchObject({ status: 200 });
    expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 200 });
    expect(await call('DELETE /locks/x/a')).toMatchObject({ status: 200 });
    // The id cannot be reused, because a delayed DELETE for that id would release the lock again.
    expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 410 });
    const { fence } = await call('POST /locks/x?id=b');
    expect(await call('DELETE /locks/x/a')).toMatchObject({ status: 200 });
    expect(await call('GET /locks/x/b')).toMatchObject({ status: 200, fence });
    expect(await call('DELETE /locks/y/b')).toMatchObject({ status: 409 });
  });

  test('cancels a waiting POST with the same id', async () => {
    await call('POST /locks/x?id=a');
    const waiting = call('POST /locks/x?id=b');
    expect(await call('GET /locks/x/b')).toMatchObject({ status: 423 });
    await call('DELETE /locks/x/b');
    expect(await waiting).toMatchObject({ status: 410 });
  });
});

describe('a long poll on a held lock', () => {
  test('returns as soon as the lock is lost', async () => {
    await call('POST /locks/x?id=a&hold=10m');
    const longPoll = call('GET /locks/x/a?wait=10m');
    pod.disconnect();
    const started = now();
    expect(await cluster.settled(longPoll)).toMatchObject({ status: 410, code: 'LOST' });
    expect(now() - started).toBeLessThanOrEqual(12_000);
    expect(await call('PUT /locks/x/a')).toMatchObject({ status: 410, code: 'LOST' });
  });

  test('returns early when a release is requested, but not again for the same request', async () => {
    await call('POST /locks/x?id=a&hold=10m');
    const longPoll = call('GET /locks/x/a?wait=10m');
    await cluster.settled(other.leasehold.lock('x').requestRelease({ reason: 'a deployment' }));
    const body = {
      status: 200,
      releaseRequested: expect.stringContaining('a deployment') as string,
    };
    expect(await cluster.settled(longPoll)).toMatchObject(body);
    const more = await cluster.settled(call('GET /locks/x/a?wait=1m'));
    expect(more).toMatchObject({ ...body, waited: 60 });
  });
});

describe('a sidecar that shuts down', () => {
  test('grants no new locks, and keeps each held lock until the reported validity ends', async () => {
    await call('POST /locks/x?id=a&hold=10m');
    await call('POST /locks/y?id=b');
    const waiting = call('POST /locks/x?id=c');
    const longPoll = call('GET /locks/x/a?wait=10m');
    const closing = sidecar.close();
    const next = other.leasehold.lock('x').acquire();
    expect(await waiting).toMatchObject({ status: 503, code: 'CLOSED' });
    expect(await longPoll).toMatchObject({
      status: 200,
      releaseRequested: 'the sidecar is shutting down',
    });
    expect(await call('POST /locks/z')).toMatchObject({ status: 503, code: 'CLOSED' });
    await call('DELETE /locks/y/b');
    await cluster.advance('3s');
    const { until } = await call('PUT /locks/x/a');
    expect(until).toBeGreaterThan(now());
    await cluster.settled(next);
    expect(now()).toBeGreaterThanOrEqual(until);
    await closing;
  });
});

test('a request id cannot be reused for another lock or mode', async () => {
  await call('POST /locks/x?id=a&mode=read');
  expect(await call('POST /locks/x?id=b&mode=read')).toMatchObject({ status: 200 });
  expect(await call('POST /locks/x?id=a')).toMatchObject({ status: 409 });
  expect(await call('POST /locks/y?id=a&mode=read')).toMatchObject({ status: 409 });
  expect(await call('PUT /locks/y/a')).toMatchObject({ status: 409 });
  expect(await call('POST /locks/x?wait=0')).toMatchObject({ status: 423, code: 'TIMEOUT' });
});

test('a lock on a lock server is independent of a Lease-based lock with the same name', async () => {
  cluster.server('orders');
  await call('POST /locks/x?id=a');
  const asked = await cluster.settled(call('POST /servers/orders/locks/x?id=b'));
  expect(asked).toMatchObject({ status: 200 });
  expect(cluster.holders('x', { server: 'orders' })).toEqual(['pod']);
  expect(await call('GET /servers/orders/locks/x/a')).toMatchObject({ status: 409 });
});

test('a lock request gets 503, not 423, if it times out during an API server outage', async () => {
  await call('POST /locks/x?id=a');
  pod.disconnect();
  await cluster.advance('1m');
  const asked = await cluster.settled(call('POST /locks/y?wait=30s'));
  expect(asked).toMatchObject({ status: 503, code: 'API_UNREACHABLE' });
});

test('the sidecar responds with 429 at its limit of 1,000 held or awaited locks', async () => {
  await Promise.all(
    Array.from({ length: 1_000 }, (_, n) => call(`POST /locks/x?mode=read&id=${n}`)),
  );
  expect(await call('POST /locks/x?mode=read')).toMatchObject({
    status: 429,
    code: 'SERVER_LIMIT',
  });
  await call('DELETE /locks/x/7');
  expect(await call('POST /locks/x?mode=read')).toMatchObject({ status: 200 });
});

test(
  "elections that failed to start do not count towards the sidecar's limit on elections",
  { tags: 'long' },
  async () => {
    for (let n = 0; n < 100; n += 1) {
      await other.leasehold.lock(`x${n}`).acquire();
      await call(`GET /leader/x${n}`);
    }
    await cluster.advance('1m');
    expect(await call('GET /leader/y')).toMatchObject({ status: 200, name: 'pod' });
  },
);

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'under random requests and faults, a lock is never valid for two applications at once: seed %i',
  { tags: 'long' },
  async (seed) => {
    const random = seeded(seed);
    const pods = [pod, cluster.process('second')];
    const sidecars = [sidecar, new Sidecar(pods[1]?.leasehold ?? pod.leasehold, () => undefined)];
    /** Maps each request id to the end of its lock's validity, as reported by the sidecar. */
    const guaranteedUntil = new Map<string, number>();
    const known = new Map<string, Sidecar>();
    let grants = 0;
    const check = (): void => {
      const all = [...guaranteedUntil].filter(([, until]) => until > now());
      if (all.length > 1) throw new Error(`they all rely on x: ${JSON.stringify(all)}`);
    };
    const send = async (id: string, request: string): Promise<void> => {
      const cut = new AbortController();
      if (random() < 0.2) setImmediate(() => cut.abort());
      const { status, until } = await call(request, cut.signal, known.get(id));
      if (status === 410) guaranteedUntil.delete(id);
      if (status !== 200 || cut.signal.aborted || !known.has(id)) return;
      if (!guaranteedUntil.has(id)) grants += 1;
      guaranteedUntil.set(id, Math.max(until, guaranteedUntil.get(id) ?? 0));
      check();
    };
    for (let turn = 0; turn < 600; turn += 1) {
      const one = Math.floor(random() * 2);
      const ids = [...known.keys()];
      const id = ids[Math.floor(random() * ids.length)] ?? 'first';
      const hold = `hold=${1 + Math.floor(random() * 20)}s`;
      const dice = random();
      if (dice < 0.2 || ids.length === 0) {
        const next = `program-${turn}`;
        known.set(next, sidecars[one] ?? sidecar);
        void send(next, `POST /locks/x?id=${next}&${hold}&wait=${dice < 0.05 ? '0' : '20s'}`);
      } else if (dice < 0.3) void send(id, `POST /locks/x?id=${id}`);
      else if (dice < 0.6) void send(id, `PUT /locks/x/${id}?${hold}`);
      else if (dice < 0.7) {
        guaranteedUntil.delete(id);
        const at = known.get(id);
        known.delete(id);
        void call(`DELETE /locks/x/${id}`, undefined, at);
      } else if (dice < 0.72) pods[one]?.pause();
      else if (dice < 0.75) pods[one]?.resume();
      else if (dice < 0.77) pods[one]?.disconnect();
      else if (dice < 0.8) pods[one]?.reconnect();
      await cluster.advance(Math.floor(random() * 2_000));
      check();
    }
    expect(grants).toBeGreaterThan(0);
  },
);
