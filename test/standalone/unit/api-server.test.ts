import { beforeEach, describe, expect, it } from 'vitest';
import { podClaims } from '../../../src/client/identity.ts';
import type { ApiHandlerOptions } from '../../../src/testing/index.ts';
import { LEASES, Served } from './api-server-served.ts';

let served: Served;

beforeEach(() => {
  served = new Served();
});

it('a watch sends a bookmark every minute once there is a newer version, and a last one before its timeout', async () => {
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

it('a watch from a version beyond the history limit gets a 410', () => {
  served = new Served({ history: 10 });
  const { resourceVersion } = served.create('a').metadata;
  for (let count = 0; count < 30; count += 1) {
    served.patch('a', { metadata: { labels: { count: String(count) } } });
  }
  const watch = served.watch(`resourceVersion=${resourceVersion}`);
  expect(watch.events).toMatchObject([{ type: 'ERROR', object: { code: 410 } }]);
});

describe('the emulated controllers', () => {
  const pods = '/api/v1/namespaces/default/pods';
  const container = { containers: [{ name: 'main', image: 'none' }] };

  it('delete Leases whose owner Pod was deleted or never existed', async () => {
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

  it('remove a terminating namespace once it is empty', async () => {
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

it('a token is rejected if it was modified or its Pod was deleted', () => {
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

it('a handler restored from a saved state has its objects and versions, but no history', () => {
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

it('without WatchList, the watch cache holds only the last 100 changes of all Leases', () => {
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
