import { beforeEach, describe, expect, it } from 'vitest';
import { podClaims } from '../../../src/client/identity.ts';
import type { ApiHandlerOptions } from '../../../src/testing/index.ts';
import { LEASES, Served } from './api-server-served.ts';

let served: Served;

beforeEach(() => {
  served = new Served();
});

it('a watch sends a bookmark a minute once there is a newer version, one before its end, and then ends', async () => {
  const from = served.create('before').metadata.resourceVersion;
  const query = `resourceVersion=${from}&allowWatchBookmarks=true&timeoutSeconds=150`;
  const watch = served.watch(query);
  await served.time.advance(60_000);
  expect(watch.events).toEqual([]);
  served.create('a');
  await served.time.advance(88_000);
  expect(watch.events.map(({ type }) => type)).toEqual(['ADDED', 'BOOKMARK', 'BOOKMARK']);
  const last = watch.events.at(-1)?.object.metadata.resourceVersion;
  expect(last).toBe(String(served.handler.store.revision));
  expect(watch.ended).toBe(false);
  await served.time.advance(2_000);
  expect(watch.ended).toBe(true);
});

it('a list keeps a bounded history', () => {
  served = new Served({ history: 10 });
  const { resourceVersion } = served.create('a').metadata;
  for (let count = 0; count < 30; count += 1) {
    served.patch('a', { metadata: { labels: { count: String(count) } } });
  }
  const watch = served.watch(`resourceVersion=${resourceVersion}`);
  expect(watch.events).toMatchObject([{ type: 'ERROR', object: { code: 410 } }]);
});

describe('what happens by itself', () => {
  const pods = '/api/v1/namespaces/default/pods';
  const container = { containers: [{ name: 'main', image: 'none' }] };

  it('removes the Leases of a Pod that is gone, and those of none that ever was', async () => {
    const pod = served.send('POST', pods, { metadata: { name: 'p' }, spec: container }).body;
    const owner = { apiVersion: 'v1', kind: 'Pod', name: 'p' };
    served.create('session', { ownerReferences: [{ ...owner, uid: pod.metadata.uid }] });
    served.create('orphan', { ownerReferences: [{ ...owner, uid: 'another' }] });
    await served.time.advance(1_000);
    expect(served.send('GET', `${LEASES}/orphan`).status).toBe(404);
    expect(served.send('GET', `${LEASES}/session`).status).toBe(200);
    served.send('DELETE', `${pods}/p`);
    await served.time.advance(1_000);
    expect(served.send('GET', `${LEASES}/session`).status).toBe(404);
  });

  it('ends a namespace when what is in it has gone', async () => {
    const leases = LEASES.replace('default', 'n');
    served.send('POST', '/api/v1/namespaces', { metadata: { name: 'n' } });
    served.send('POST', leases, { metadata: { name: 'a' } });
    served.send('POST', leases, { metadata: { name: 'b', finalizers: ['example.com/kept'] } });
    served.send('DELETE', '/api/v1/namespaces/n');
    expect(served.send('POST', leases, { metadata: { name: 'c' } })).toMatchObject({
      status: 403,
      body: { details: { causes: [{ reason: 'NamespaceTerminating' }] } },
    });
    await served.time.advance(1_000);
    expect(served.send('GET', `${leases}/a`).status).toBe(404);
    expect(served.send('GET', '/api/v1/namespaces/n').status).toBe(200);
    const headers = { 'content-type': 'application/merge-patch+json' };
    served.send('PATCH', `${leases}/b`, { metadata: { finalizers: null } }, headers);
    await served.time.advance(1_000);
    expect(served.send('GET', '/api/v1/namespaces/n').status).toBe(404);
  });
});

it('tokens are refused when they were changed, and when their Pod is gone', () => {
  const pods = '/api/v1/namespaces/default/pods';
  const spec = { nodeName: 'node-1', containers: [{ name: 'main', image: 'none' }] };
  const pod = served.send('POST', pods, { metadata: { name: 'p' }, spec }).body;
  const path = '/api/v1/namespaces/default/serviceaccounts/default/token';
  const request = { spec: { boundObjectRef: { kind: 'Pod', apiVersion: 'v1', name: 'p' } } };
  const token = served.send('POST', path, request).body.status?.token ?? '';
  expect(podClaims(`Bearer ${token}`)).toEqual({
    namespace: 'default',
    pod: 'p',
    uid: pod.metadata.uid,
  });
  const admin = served.token;
  served.token = token;
  expect(served.send('GET', LEASES).status).toBe(200);
  served.token = admin;
  served.send('DELETE', `${pods}/p?gracePeriodSeconds=0`);
  served.token = token;
  expect(served.send('GET', LEASES)).toMatchObject({
    status: 401,
    body: { reason: 'Unauthorized' },
  });
  served.token = `${admin}x`;
  expect(served.send('GET', LEASES).status).toBe(401);
});

it('the state goes on with another handler: objects, versions, and no history', () => {
  const before = served.create('a').metadata;
  const state = JSON.parse(JSON.stringify(served.handler.store.state())) as NonNullable<
    ApiHandlerOptions['state']
  >;
  const next = new Served({ state });
  expect(next.send('GET', `${LEASES}/a`).body.metadata).toEqual(before);
  const { resourceVersion } = next.create('b').metadata;
  expect(Number(resourceVersion)).toBe(Number(before.resourceVersion) + 1);
  const late = next.watch(`resourceVersion=${String(Number(before.resourceVersion) - 1)}`);
  expect(late.events).toMatchObject([{ type: 'ERROR', object: { code: 410 } }]);
});

it('a server without watch lists has the last changes of all Leases in its cache', () => {
  served.handler.watchDialect = 'no-watch-list';
  served.create('a');
  const from = served.create('b').metadata.resourceVersion;
  const told = () => served.watch(`fieldSelector=metadata.name%3Da&resourceVersion=${from}`).events;
  expect(told()).toEqual([]);
  for (let count = 0; count <= 100; count += 1) {
    served.patch('b', { metadata: { labels: { count: String(count) } } });
  }
  expect(told()).toMatchObject([{ type: 'ERROR', object: { code: 410 } }]);
});
