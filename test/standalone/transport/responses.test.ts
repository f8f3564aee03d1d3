import { describe, expect, it } from 'vitest';
import { reviewAccess } from '../../../src/kube/access-review.ts';
import { parseResponse } from '../../../src/kube/transport/response.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { isConflict, isMissing, type Outcome } from '../../../src/kube/outcome.ts';
import { errorOf, isTemporary } from '../../../src/kube/status-error.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import { WatchEvent } from '../../../src/kube/informer/watch-event.ts';
import { WatchReader } from '../../../src/kube/lease/watch-reader.ts';
import { refused } from '../sim/world/responses.ts';

function outcomeOf(status: number, body: unknown, headers = {}): Outcome<unknown> {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  return parseResponse(status, headers, Buffer.from(text));
}

function statusBody(reason: string, message = 'no', details: object = {}): object {
  return { kind: 'Status', status: 'Failure', reason, message, details };
}

describe('an HTTP response', () => {
  it('with a 2xx status and a JSON body is a success, and its Date header gives the server time', () => {
    const date = 'Thu, 01 Jan 2026 00:00:05 GMT';
    expect(outcomeOf(200, { kind: 'Lease' }, { date })).toEqual({
      kind: 'done',
      body: { kind: 'Lease' },
      status: 200,
      serverTime: Date.UTC(2026, 0, 1, 0, 0, 5),
    });
    expect(outcomeOf(201, {})).toMatchObject({ kind: 'done', status: 201, serverTime: undefined });
  });

  it('with a 2xx status but no JSON object has an unknown outcome', () => {
    for (const body of ['', 'ok', '[]', 'null', '{"kind":']) {
      expect(outcomeOf(200, body)).toMatchObject({ kind: 'unknown', sent: true });
    }
  });

  it('with a 404 from a proxy does not count as a missing Lease', () => {
    const html = outcomeOf(404, '<html>404 Not Found</html>');
    expect(html).toMatchObject({ kind: 'unknown', sent: true });
    expect(isMissing(html)).toBe(false);
    expect(isMissing(outcomeOf(404, { message: 'no route' }))).toBe(false);
    expect(isMissing(outcomeOf(404, statusBody('NotFound')))).toBe(true);
  });

  it('with status 429 is a rejection, even without a Status body', () => {
    const refused = outcomeOf(429, 'Too many requests', { 'retry-after': '3' });
    expect(refused).toMatchObject({ kind: 'refused', status: 429, retryAfter: 3_000 });
    expect(outcomeOf(429, '', { 'retry-after': 'soon' })).toMatchObject({ retryAfter: undefined });
  });

  it.each([500, 502, 503, 504])('with status %i has an unknown outcome', (status) => {
    const unknown = { kind: 'unknown', sent: true, status };
    expect(outcomeOf(status, 'timed out')).toMatchObject(unknown);
    expect(outcomeOf(status, statusBody('Timeout'))).toMatchObject(unknown);
  });

  it('with status 409, or 422 for a different uid, is a conflict', () => {
    expect(isConflict(outcomeOf(409, statusBody('Conflict')))).toBe(true);
    const causes = (field: string): object => ({
      causes: [{ field, reason: 'FieldValueInvalid' }],
    });
    const uid = statusBody('Invalid', 'no', causes('metadata.uid'));
    expect(isConflict(outcomeOf(422, uid))).toBe(true);
    expect(isConflict(outcomeOf(422, statusBody('Invalid', 'no', causes('spec'))))).toBe(false);
    expect(isConflict(outcomeOf(422, statusBody('Invalid')))).toBe(false);
    expect(isConflict(outcomeOf(409, 'a proxy'))).toBe(false);
  });

  it('about an unreachable webhook is not blamed on the network', () => {
    const text = 'Internal error occurred: failed calling webhook "w.io": no endpoints';
    const outcome = outcomeOf(500, statusBody('InternalError', text));
    if (outcome.kind !== 'unknown') throw new Error(outcome.kind);
    expect(errorOf(outcome, 'try').message).toContain('repair that webhook');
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
  ])('with status %i maps to the right error code', (status, body, code, temporary) => {
    const outcome = outcomeOf(status, body);
    if (outcome.kind === 'done') throw new Error('done');
    expect(errorOf(outcome, 'try')).toMatchObject({ code });
    expect(isTemporary(outcome)).toBe(temporary);
  });
});

describe('a watch event', () => {
  const of = (text: string): WatchEvent => WatchEvent.of(Buffer.from(text));
  const object = '{"kind":"Lease","metadata":{"name":"x","resourceVersion":"42"}}';

  it('provides its type and resourceVersion without a full parse', () => {
    const event = of(`{"type":"MODIFIED","object":${object}}`);
    expect([event.type, event.version()]).toEqual(['MODIFIED', 42n]);
    expect(event.object().metadata).toMatchObject({ name: 'x' });
    expect(of(`{"object":${object},"type":"DELETED"}`).type).toBe('DELETED');
  });

  it('marks the end of the initial events if it is a bookmark with the initial-events-end annotation', () => {
    const bookmark = (annotations: string): WatchEvent =>
      of(`{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"7"${annotations}}}}`);
    const end = bookmark(',"annotations":{"k8s.io/initial-events-end":"true"}');
    expect([end.endsInitialState(), end.version()]).toEqual([true, 7n]);
    expect(bookmark('').endsInitialState()).toBe(false);
  });

  it('causes a parse error if it is not valid JSON or has no known type', () => {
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

  it('rejects a DELETED event for a different Lease', () => {
    const reader = new WatchReader('x', false);
    expect(() => reader.read(deletion('y'))).toThrow('it is y, not x');
    expect(new WatchReader('x', false).read(deletion('x'))).toEqual({
      event: undefined,
      version: 7n,
      initial: false,
    });
  });
});

describe('a permission that the API server denies', () => {
  const denied = refused(403, 'Forbidden', 'no');
  const requestsOf = (answerTo: (path: string) => Outcome<unknown>): Requests => ({
    request: <T>({ path }: KubeRequest) => Promise.resolve(answerTo(path) as Outcome<T>),
    openWatch: () => Promise.resolve(denied),
    close: () => undefined,
  });

  const ready = outcomeOf(200, 'ok');
  const failing = (check: string): Outcome<unknown> =>
    outcomeOf(500, `${'[+]ping ok\n'.repeat(200)}[-]${check} failed: reason withheld\n`);
  const starting = failing('informer-sync');
  const unread = refused(403, 'Forbidden', 'forbidden: User "jane" cannot get path "/readyz"');

  it.each([
    ['is transient if a rules review had confirmed it', ready, true, true],
    ['is transient if the API server has just started', starting, false, true],
    ['is transient if the API server also denies /readyz', unread, false, true],
    ['is missing if a proxy denies everything', denied, false, false],
    [
      'is transient while a post-start hook runs',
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
    ['is missing if a gateway does not route /readyz', outcomeOf(404, 'not found'), false, false],
    [
      'is transient if a gateway cannot reach the server',
      outcomeOf(502, 'bad gateway'),
      false,
      true,
    ],
    ['is missing otherwise', ready, false, false],
  ])('%s', async (_, readiness, isListed, mayPass) => {
    const requests = requestsOf((path) => (path === '/readyz' ? readiness : denied));
    const api = leaseApi(requests, 'default', 1_000, isListed);
    const expected = mayPass ? { ...denied, mayPass } : denied;
    expect(await api.create({ metadata: { name: 'x' } })).toEqual(expected);
    expect(await api.get('x')).toEqual(expected);
  });

  it('is treated as a transient error if the API server is ready but has not loaded its RBAC roles', async () => {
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
      'is unknown if the API server is ready but has not loaded its roles',
      ready,
      'RBAC: clusterrole.rbac.authorization.k8s.io "system:basic-user" not found',
      undefined,
    ],
  ])('in an access review %s', async (_, readiness, evaluationError, expected) => {
    const review = outcomeOf(201, { status: { allowed: false, evaluationError } });
    const requests = requestsOf((path) => (path === '/readyz' ? readiness : review));
    const access = { namespace: 'default', verb: 'get', group: '', resource: 'pods' };
    expect(await reviewAccess(requests, access)).toMatchObject({ kind: 'done', body: expected });
  });
});
