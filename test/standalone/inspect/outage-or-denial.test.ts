import { describe, expect, it } from 'vitest';
import { description } from '../../../src/admin/commands/describe/description.ts';
import { checkGuard } from '../../../src/admin/commands/doctor/check-guard.ts';
import { checkOperator } from '../../../src/admin/commands/doctor/check-operator.ts';
import { podsNotListed } from '../../../src/admin/output/pod-lines.ts';
import { PodWatch } from '../../../src/inspect/pod-list.ts';
import { eventsOf } from '../../../src/inspect/surroundings.ts';
import type { Cluster } from '../../../src/kube/cluster.ts';
import type { Failure } from '../../../src/kube/outcome.ts';
import type { Requests } from '../../../src/kube/transport/requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { done, refused, unknown } from '../sim/world/responses.ts';
import { AT, lock, snapshotOf } from '../support/leases.ts';

const DENIED = refused(
  403,
  'Forbidden',
  'events is forbidden: User "anna" cannot list resource "events" in API group "" in the namespace "ns"',
);

const OUTAGES: readonly (readonly [cause: string, failure: Failure])[] = [
  ['did not respond', unknown('ECONNREFUSED', false)],
  ['server error', { ...unknown('etcd timed out'), status: 500 }],
  ['log in again', refused(401, 'Unauthorized', 'Unauthorized')],
  ['429', refused(429, 'TooManyRequests', 'too many requests')],
];

/** A cluster in which every request fails, except that for the readiness of the API server. */
function failing(failure: Failure, readiness: object = done({}, AT)): Cluster {
  const request = ({ path }: { path: string }) =>
    Promise.resolve(path === '/readyz' ? readiness : failure);
  return { transport: { request }, namespace: 'ns' } as unknown as Cluster;
}

describe('leasehold describe', () => {
  async function described({ transport }: Cluster): Promise<string> {
    const snapshot = snapshotOf(lock('x'));
    const [view] = snapshot.facts.map((facts) => snapshot.view(facts));
    const events = await eventsOf(transport, 'ns', 'x');
    const context = { ...events, nodes: new Map(), at: AT, problems: [] };
    return view ? [...description(view, context, 1_000)].join('\n') : '';
  }

  it('names the missing permission to list Events', async () => {
    expect(await described(failing(DENIED))).toContain('without the RBAC verb');
  });

  it.each(OUTAGES)('says "%s" instead if that is the cause', async (cause, failure) => {
    const text = await described(failing(failure));
    expect(text).toMatch(new RegExp(`cannot list Events: .*${cause}`));
    expect(text).not.toContain('without the RBAC verb');
  });

  it('only quotes the denial of an API server that is still starting', async () => {
    const starting = { ...unknown('not ready'), status: 500, text: '[-]informer-sync failed' };
    expect(await described(failing(DENIED, starting))).toContain('cannot list Events');
  });
});

it('a slow list of Pods is not reported as a missing permission', async () => {
  const time = new VirtualTime();
  const response = Promise.withResolvers<Failure>();
  const requests = { request: () => response.promise } as unknown as Requests;
  const deps = { requests, clock: new VirtualHost(time), random: () => 0 };
  const watch = new PodWatch(deps, 'ns', () => undefined);
  const stop = new AbortController();
  watch.start(stop.signal);
  await time.advance(1_000);
  expect(podsNotListed(watch.list.failure)).toContain('has not arrived yet');
  response.resolve(DENIED);
  await time.advance(1);
  expect(podsNotListed(watch.list.failure)).toContain('you need the verb list');
  stop.abort();
});

describe.each([
  ['operator', checkOperator],
  ['guard', checkGuard],
])('the check of the %s', (_, check) => {
  it('refers a user without the permission to an administrator', async () => {
    const { level, remedy } = await check(failing(DENIED));
    expect([level, remedy]).toEqual(['info', expect.stringContaining('ask an administrator')]);
  });

  it.each(OUTAGES)('says "%s" instead if that is the cause', async (cause, failure) => {
    const { level, message, remedy } = await check(failing(failure));
    expect([level, message]).toEqual(['warning', expect.stringContaining(cause)]);
    expect(remedy).not.toContain('ask an administrator');
  });
});
