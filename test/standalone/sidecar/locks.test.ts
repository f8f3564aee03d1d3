import { beforeEach, describe, expect, test } from 'vitest';
import { readRequest } from '../../../src/sidecar/request.ts';
import { TestCluster } from '../../../src/testing/test-cluster.ts';
import { SidecarPod } from '../support/world/sidecars.ts';

let cluster: TestCluster;
let a: SidecarPod;
let b: SidecarPod;

beforeEach(() => {
  cluster = new TestCluster();
  [a, b] = [new SidecarPod(cluster, 'a'), new SidecarPod(cluster, 'b')];
  return () => cluster[Symbol.asyncDispose]();
});

const ID = '9f86d081884c7d659a2feaa0c55ad015';

describe('a DELETE request to the sidecar', () => {
  test.each(['/locks/x', '/elections/x', '/jobs/x'])(
    'also cancels a later POST with the same id: %s',
    async (base) => {
      const options = base === '/jobs/x' ? '&every=1h&atMost=1m' : '';
      expect(await a.request(`DELETE ${base}/${ID}`)).toMatchObject({ status: 200 });
      expect(await a.request(`POST ${base}?id=${ID}${options}`)).toMatchObject({ status: 410 });
      expect(await b.request(`GET ${base}`)).toMatchObject({ held: false });
    },
  );

  test('cancels a waiting POST, and also a late retry of that POST', async () => {
    await b.request('POST /locks/x?id=b');
    const waiting = a.send(`POST /locks/x?id=${ID}`);
    await a.request(`DELETE /locks/x/${ID}`);
    await waiting;
    await b.request('DELETE /locks/x/b');
    expect(await a.request(`POST /locks/x?id=${ID}`)).toMatchObject({ status: 410 });
  });

  test('does not cancel a POST with the same id 30 s later', async () => {
    await a.request(`DELETE /locks/x/${ID}`);
    await cluster.advance('30s');
    expect(await a.request(`POST /locks/x?id=${ID}`)).toMatchObject({ status: 200 });
  });

  test('after a rejected POST, does not cancel the next POST with the same id', async () => {
    await b.request('POST /locks/x?id=b');
    expect(await a.request(`POST /locks/x?id=${ID}&wait=0`)).toMatchObject({ status: 423 });
    await a.request(`DELETE /locks/x/${ID}`);
    await b.request('DELETE /locks/x/b');
    expect(await a.request(`POST /locks/x?id=${ID}&wait=0`)).toMatchObject({ status: 200 });
  });

  test.each(['/locks/x', '/elections/x'])(
    'at %s reports an expiry in a header, also if it is repeated after the takeover',
    async (base) => {
      await a.request(`POST ${base}?id=${ID}&hold=4s`);
      await cluster.advance('4s');
      expect(await headersOfRelease(base)).toEqual({ 'leasehold-lost': 'EXPIRED' });
      await b.request(`POST ${base}`);
      expect(await headersOfRelease(base)).toEqual({ 'leasehold-lost': 'EXPIRED' });
    },
  );

  test.each([
    ['3s', {}],
    ['4s', { 'leasehold-lost': 'EXPIRED' }],
  ])('of work that has crashed after %s reports only an earlier loss', async (time, headers) => {
    await a.request(`POST /locks/x?id=${ID}&hold=4s`);
    await cluster.advance(time);
    expect(await headersOfRelease('/locks/x', '?outcome=crashed')).toEqual(headers);
  });

  test('reports no loss for a held lock, also if it is repeated', async () => {
    await a.request(`POST /locks/x?id=${ID}`);
    expect(await headersOfRelease('/locks/x')).toEqual({});
    expect(await headersOfRelease('/locks/x')).toEqual({});
  });
});

async function headersOfRelease(base: string, query = ''): Promise<unknown> {
  const context = { arrivedAt: a.now, gone: new AbortController().signal };
  const response = a.sidecar.handle(readRequest('DELETE', `${base}/${ID}${query}`, ''), context);
  return (await cluster.settled(Promise.resolve(response))).headers;
}

describe('an application that stops renewing its lock at the sidecar', () => {
  test.each(['/locks/x', '/servers/orders/locks/x', '/elections/x'])(
    'gets extra time to stop its work before the next holder starts: %s',
    async (base) => {
      cluster.server('orders');
      expect(await a.request(`POST ${base}?id=a&hold=4s`)).toMatchObject({ heldFor: 4 });
      const from = a.now;
      expect(await b.request(`POST ${base}?id=b`)).toMatchObject({ status: 200 });
      expect(a.now - from).toBeGreaterThanOrEqual(5_000);
      expect(a.now - from).toBeLessThan(6_000);
    },
  );

  test('gets extra time to stop its work even if the sidecar shuts down', async () => {
    const { heldFor = 0 } = await a.request('POST /locks/x?id=a');
    const from = a.now;
    void a.sidecar.close().then(() => a.process.leasehold.close());
    await b.request('POST /locks/x?id=b');
    expect(a.now - from).toBeGreaterThanOrEqual(heldFor * 1_250);
  });

  test('keeps the lock until lockDelay has passed or the application sends DELETE', async () => {
    await a.request('POST /locks/x?id=a&hold=4s&lockDelay=1m');
    await cluster.advance('64s');
    expect(await a.request('PUT /locks/x/a')).toMatchObject({ status: 410 });
    expect(cluster.holders('x')).toEqual(['a']);
    await a.request('DELETE /locks/x/a');
    expect(cluster.holders('x')).toEqual([]);
    await a.request('POST /locks/x?id=c&hold=4s&lockDelay=1m');
    await cluster.advance('65s');
    expect(cluster.holders('x')).toEqual([]);
  });
});

describe.each(['', '/servers/orders'])('a lock at the sidecar endpoint %s/locks', (prefix) => {
  const lock = `${prefix}/locks/x`;
  beforeEach(() => {
    if (prefix) cluster.server('orders');
  });

  test('is never reported as valid beyond atMost, and expires at that time', async () => {
    expect(await a.request(`POST ${lock}?id=a&atMost=3s`)).toMatchObject({ heldFor: 3 });
    await cluster.advance('2s');
    expect(await a.request(`PUT ${lock}/a`)).toMatchObject({ heldFor: 1 });
    await cluster.advance('1s');
    expect(await a.request(`PUT ${lock}/a`)).toMatchObject({ status: 410, code: 'EXPIRED' });
    await a.request(`DELETE ${lock}/a`);
    expect(await b.request(`POST ${lock}?wait=2s`)).toMatchObject({ status: 200 });
  });

  test('notifies the holder when another Pod requests a release', async () => {
    const ask = `POST ${prefix}/release-requests/x?reason=deployment`;
    expect(await b.request(ask)).toMatchObject({ status: 200, holders: 0 });
    await a.request(`POST ${lock}?id=a`);
    expect(await b.request(ask)).toMatchObject({ status: 200, holders: 1 });
    expect((await a.request(`GET ${lock}/a?wait=20s`)).releaseRequested).toContain('deployment');
  });

  test.each(['released', 'crashed'])(
    'cannot be acquired until atLeast has passed, even if its holder has %s',
    { tags: 'long' },
    async (end) => {
      await a.request(`POST ${lock}?id=a&wait=0&atLeast=5m`);
      if (end === 'released') await a.request(`DELETE ${lock}/a`);
      a.process.crash();
      await cluster.advance('1m');
      expect(await b.request(`POST ${lock}?wait=0&atLeast=0`)).toMatchObject({ status: 423 });
      await cluster.advance('3m');
      expect(await b.request(`POST ${lock}?wait=0&atLeast=1s`)).toMatchObject({ status: 423 });
      expect(await b.request(`GET ${lock}`)).toMatchObject({ held: false });
      await cluster.advance('1m');
      expect(await b.request(`POST ${lock}?wait=0&atLeast=0`)).toMatchObject({ status: 200 });
    },
  );

  test('can be taken again at once with atLeast=0', async () => {
    for (const [id, pod] of [a, a, b].entries()) {
      const taken = await pod.request(`POST ${lock}?id=${id}&wait=0&atLeast=0`);
      expect(taken).toMatchObject({ status: 200 });
      await pod.request(`DELETE ${lock}/${id}`);
    }
  });
});

test.each([
  'atLeast=1s',
  'wait=0&atLeast=1s&mode=read',
  'wait=0&atLeast=1s&permits=2',
  'wait=0&atLeast=2s&atMost=1s',
  'atMost=0',
  'lockDelay=1500ms',
])('a lock request with the invalid options %s is rejected with 400', async (query) => {
  expect(await a.request(`POST /locks/x?${query}`)).toEqual({
    status: 400,
    code: 'INVALID_ARGUMENT',
  });
});

test('a lock stays taken for its lockDelay after the sidecar has died', async () => {
  await a.request('POST /locks/x?lockDelay=1m');
  a.process.crash();
  expect(await b.request('POST /locks/x?wait=70s')).toMatchObject({ status: 423 });
});

test('the lockDelay option is rejected for a lock on a lock server', async () => {
  expect(await a.request('POST /servers/orders/locks/x?lockDelay=1m')).toMatchObject({
    status: 400,
  });
});
