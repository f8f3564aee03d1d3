import { describe, expect, it } from 'vitest';
import { reviewAccess } from '../../../src/kube/access-review.ts';
import { readAnswer } from '../../../src/kube/transport/response.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { isConflict, isMissing, type Outcome } from '../../../src/kube/outcome.ts';
import { errorOf, isTemporary } from '../../../src/kube/status-error.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/transport.ts';
import { WatchEvent } from '../../../src/kube/informer/watch-event.ts';
import { WatchReader } from '../../../src/kube/lease/watch-reader.ts';
import { refused } from '../sim/world/answers.ts';

function answer(status: number, body: unknown, headers = {}): Outcome<unknown> {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  return readAnswer(status, headers, Buffer.from(text));
}

function statusBody(reason: string, message = 'no', details: object = {}): object {
  return { kind: 'Status', status: 'Failure', reason, message, details };
}

describe('an answer', () => {
  it('with an object is done, and tells the server’s clock', () => {
    const date = 'Thu, 01 Jan 2026 00:00:05 GMT';
    expect(answer(200, { kind: 'Lease' }, { date })).toEqual({
      kind: 'done',
      body: { kind: 'Lease' },
      status: 200,
      serverTime: Date.UTC(2026, 0, 1, 0, 0, 5),
    });
    expect(answer(201, {})).toMatchObject({ kind: 'done', status: 201, serverTime: undefined });
  });

  it('of 2xx that is no object leaves the outcome unknown', () => {
    for (const body of ['', 'ok', '[]', 'null', '{"kind":']) {
      expect(answer(200, body)).toMatchObject({ kind: 'unknown', sent: true });
    }
  });

  it('404 of a proxy is no missing Lease', () => {
    const html = answer(404, '<html>404 Not Found</html>');
    expect(html).toMatchObject({ kind: 'unknown', sent: true });
    expect(isMissing(html)).toBe(false);
    expect(isMissing(answer(404, { message: 'no route' }))).toBe(false);
    expect(isMissing(answer(404, statusBody('NotFound')))).toBe(true);
  });

  it('429 is refused, whoever says so and however', () => {
    const refused = answer(429, 'Too many requests', { 'retry-after': '3' });
    expect(refused).toMatchObject({ kind: 'refused', status: 429, retryAfter: 3_000 });
    expect(answer(429, '', { 'retry-after': 'soon' })).toMatchObject({ retryAfter: undefined });
  });

  it.each([500, 502, 503, 504])('%i leaves the outcome unknown', (status) => {
    const unknown = { kind: 'unknown', sent: true, status };
    expect(answer(status, 'timed out')).toMatchObject(unknown);
    expect(answer(status, statusBody('Timeout'))).toMatchObject(unknown);
  });

  it('409, and 422 for another uid, are conflicts', () => {
    expect(isConflict(answer(409, statusBody('Conflict')))).toBe(true);
    const causes = (field: string): object => ({
      causes: [{ field, reason: 'FieldValueInvalid' }],
    });
    const uid = statusBody('Invalid', 'no', causes('metadata.uid'));
    expect(isConflict(answer(422, uid))).toBe(true);
    expect(isConflict(answer(422, statusBody('Invalid', 'no', causes('spec'))))).toBe(false);
    expect(isConflict(answer(422, statusBody('Invalid')))).toBe(false);
    expect(isConflict(answer(409, 'a proxy'))).toBe(false);
  });

  it.each([
    [401, statusBody('Unauthorized'), 'UNAUTHORIZED', true],
    [403, statusBody('Forbidden'), 'FORBIDDEN', false],
    [
      403,
      statusBody('Forbidden', 'x', { causes: [{ reason: 'NamespaceTerminating' }] }),
      'NAMESPACE_TERMINATING',
      false,
    ],
    [404, statusBody('NotFound', 'namespaces "x" not found'), 'NAMESPACE_NOT_FOUND', false],
    [422, statusBody('Invalid'), 'API_ERROR', false],
    [503, 'away', 'API_UNREACHABLE', true],
  ])('%i becomes an error with a code', (status, body, code, temporary) => {
    const outcome = answer(status, body);
    if (outcome.kind === 'done') throw new Error('done');
    expect(errorOf(outcome, 'try')).toMatchObject({ code });
    expect(isTemporary(outcome)).toBe(temporary);
  });
});

describe('an event of a watch', () => {
  const of = (text: string): WatchEvent => WatchEvent.of(Buffer.from(text));
  const object = '{"kind":"Lease","metadata":{"name":"x","resourceVersion":"42"}}';

  it('tells type and version without being parsed', () => {
    const event = of(`{"type":"MODIFIED","object":${object}}`);
    expect([event.type, event.version()]).toEqual(['MODIFIED', 42n]);
    expect(event.object().metadata).toMatchObject({ name: 'x' });
    expect(of(`{"object":${object},"type":"DELETED"}`).type).toBe('DELETED');
  });

  it('knows the bookmark that ends the initial state', () => {
    const bookmark = (annotations: string): WatchEvent =>
      of(`{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"7"${annotations}}}}`);
    const end = bookmark(',"annotations":{"k8s.io/initial-events-end":"true"}');
    expect([end.endsInitialState(), end.version()]).toEqual([true, 7n]);
    expect(bookmark('').endsInitialState()).toBe(false);
  });

  it('of garbage is an error', () => {
    for (const text of ['', '<html>', '{}', '{"type":"OTHER"}', 'null']) {
      expect(() => of(text)).toThrow();
    }
    expect(() => of('{"type":"ADDED","object":null}').object()).toThrow();
    expect(of('{"type":"ERROR","object":{"code":410,"message":"old"}}').error()).toEqual({
      code: 410,
      message: 'old',
    });
  });
});

describe('the watch of one Lease', () => {
  const deletion = (name: string): Buffer => {
    const object = { metadata: { name, uid: 'uid', resourceVersion: '7' } };
    return Buffer.from(`${JSON.stringify({ type: 'DELETED', object })}\n`);
  };

  it('does not take the end of another Lease for the end of this one', () => {
    const reader = new WatchReader('x', false);
    expect(() => reader.read(deletion('y'))).toThrow('it is y, not x');
    expect(new WatchReader('x', false).read(deletion('x'))).toEqual({
      event: undefined,
      version: 7n,
      initial: false,
    });
  });
});

describe('a permission that is denied', () => {
  const denied = refused(403, 'Forbidden', 'no');
  const requestsOf = (answerTo: (path: string) => Outcome<unknown>): Requests => ({
    request: <T>({ path }: KubeRequest) => Promise.resolve(answerTo(path) as Outcome<T>),
    openWatch: () => Promise.resolve(denied),
    close: () => undefined,
  });

  const ready = answer(200, 'ok');
  const failing = (check: string): Outcome<unknown> =>
    answer(500, `${'[+]ping ok\n'.repeat(200)}[-]${check} failed: reason withheld\n`);
  const starting = failing('informer-sync');
  const unread = refused(403, 'Forbidden', 'forbidden: User "jane" cannot get path "/readyz"');

  it.each([
    ['may come back if the API server has listed it', ready, true, true],
    ['may come if the API server has just started', starting, false, true],
    ['may come if the API server denies what every user may ask', unread, false, true],
    ['is missing if a proxy denies everything', denied, false, false],
    [
      'may come while a post-start hook runs',
      failing('poststarthook/rbac/bootstrap-roles'),
      false,
      true,
    ],
    [
      'is missing if only an unrelated readiness check fails',
      failing('kms-providers'),
      false,
      false,
    ],
    ['is missing if a gateway does not route /readyz', answer(404, 'not found'), false, false],
    ['may come if a gateway cannot reach the server', answer(502, 'bad gateway'), false, true],
    ['is missing otherwise', ready, false, false],
  ])('%s', async (_, readiness, isListed, mayPass) => {
    const requests = requestsOf((path) => (path === '/readyz' ? readiness : denied));
    const api = leaseApi(requests, 'default', 1_000, isListed);
    const told = mayPass ? { ...denied, mayPass } : denied;
    expect(await api.create({ metadata: { name: 'x' } })).toEqual(told);
    expect(await api.get('x')).toEqual(told);
  });

  it('may come if the API server says that it is ready, and knows no roles yet', async () => {
    const role = 'clusterrole.rbac.authorization.k8s.io "system:basic-user" not found';
    const early = { ...denied, message: `leases is forbidden: rbac: RBAC: [${role}]` };
    const requests = requestsOf((path) => (path === '/readyz' ? ready : early));
    const api = leaseApi(requests, 'default', 1_000, false);
    expect(await api.get('x')).toEqual({ ...early, mayPass: true });
  });

  it.each([
    ['is missing if the API server is ready', ready, '', false],
    ['is missing if only an unrelated readiness check fails', failing('etcd'), '', false],
    ['is unknown if the API server has just started', starting, '', undefined],
    [
      'is unknown if the API server says that it is ready, and knows no roles yet',
      ready,
      'RBAC: clusterrole.rbac.authorization.k8s.io "system:basic-user" not found',
      undefined,
    ],
  ])('in a review %s', async (_, readiness, evaluationError, expected) => {
    const review = answer(201, { status: { allowed: false, evaluationError } });
    const requests = requestsOf((path) => (path === '/readyz' ? readiness : review));
    const access = { namespace: 'default', verb: 'get', group: '', resource: 'pods' };
    expect(await reviewAccess(requests, access)).toMatchObject({ kind: 'done', body: expected });
  });
});
