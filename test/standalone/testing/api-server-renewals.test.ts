import { expect, it } from 'vitest';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import type { KubeObject } from '../../../src/testing/api-server/object.ts';
import { DirectClient } from '../../../src/testing/virtual/direct-requests.ts';
import { renew } from '../../../src/testing/virtual/renewal.ts';
import { LEASES, TestApiServer } from './api-server-fixture.ts';

const CLIENT = { 'user-agent': 'leasehold' };

/** Returns an embedded API server that stores one session Lease, `first-1`. */
function withSession(): TestApiServer {
  const served = new TestApiServer();
  const spec = { holderIdentity: 'first', leaseDurationSeconds: 15, renewTime: timeAt(40) };
  const metadata = { name: 'first-1', labels: { 'leasehold.dev/role': 'session' } };
  served.send('POST', LEASES, { metadata, spec }, CLIENT);
  return served;
}

function timeAt(second: number): string {
  return `2026-01-01T00:16:${second}.000000Z`;
}

function stored({ handler }: TestApiServer): KubeObject {
  const lease = handler.store.get('leases', 'default/first-1');
  if (!lease) throw new Error('the session is missing');
  return lease;
}

function renewal(
  session: KubeObject,
  changes: Partial<KubeObject['metadata']> = {},
  second = 45,
): KubeObject {
  const { managedFields: _, ...metadata } = session.metadata;
  const spec = { ...(session.spec as object), renewTime: timeAt(second) };
  return { ...session, metadata: { ...metadata, annotations: {}, ...changes }, spec };
}

function request(body: KubeObject): KubeRequest {
  return { method: 'PUT', path: `${LEASES}/first-1`, body };
}

it("the embedded API server's fast path for session renewals stores the same Lease as its regular PUT handler", () => {
  const [short, long] = [withSession(), withSession()];
  const answers = new DirectClient(short.handler, short.token);
  for (const second of [45, 50, 55]) {
    expect(answers.request(request(renewal(stored(short), {}, second)))).toMatchObject({
      kind: 'done',
      body: { spec: { renewTime: timeAt(second) } },
    });
    const sent = renewal(stored(long), {}, second);
    expect(long.send('PUT', `${LEASES}/first-1`, sent, CLIENT).status).toBe(200);
    expect(stored(short)).toEqual(stored(long));
  }
});

it('the embedded API server handles an ordinary session renewal on its fast path', () => {
  const served = withSession();
  expect(renew(served.handler.store, request(renewal(stored(served))), 0)).toBe(stored(served));
});

it.each<[string, (session: KubeObject) => KubeRequest]>([
  ['a stale resourceVersion', (session) => request(renewal(session, { resourceVersion: '1' }))],
  ['another uid', (session) => request(renewal(session, { uid: 'other' }))],
  ['a new annotation', (session) => request(renewal(session, { annotations: { a: 'b' } }))],
  ['a removed label', (session) => request(renewal(session, { labels: {} }))],
  ['an unchanged renewTime', (session) => request(renewal(session, {}, 40))],
  [
    'another field manager',
    (s) => ({ ...request(renewal(s)), query: { fieldManager: 'leasehold-ask' } }),
  ],
  ['another method', (session) => ({ ...request(renewal(session)), method: 'PATCH' })],
])(
  'the embedded API server does not use its renewal fast path for a request with %s',
  (_, make) => {
    const served = withSession();
    const session = stored(served);
    expect(renew(served.handler.store, make(session), 0)).toBeUndefined();
    expect(stored(served)).toBe(session);
  },
);
