import { describe, expect, it } from 'vitest';
import { noResponse } from '../../../src/kube/outcome.ts';
import type { KubeRequest, Requests } from '../../../src/kube/transport/requests.ts';
import { EventWriter } from '../../../src/operator/events/event-writer.ts';
import { takeFairly } from '../../../src/operator/fair-scheduler.ts';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { pause } from '../../../src/util/clock.ts';
import { FakeRequests, OK } from './operator-report-fixtures.ts';
import { intercept } from './operator-world.ts';
import { GATE, noticesAbout, PodLockWorld } from '../pod-locks/pod-lock-world.ts';

/** An EventWriter whose writes take `webhookMs` in the namespaces whose names start with `slow`. */
function writer(webhookMs: number) {
  const time = new VirtualTime();
  const clock = new VirtualHost(time);
  /** The stored writes, as `method namespace`. */
  const written: string[] = [];
  const request = async ({ method, path, deadline = 0 }: KubeRequest) => {
    const namespace = path.split('/')[4] ?? '';
    const tookMs = namespace.startsWith('slow') && method === 'POST' ? webhookMs : 10;
    await pause(clock, Math.min(tookMs, deadline));
    if (tookMs > deadline) return noResponse(new Error('timeout'));
    written.push(`${method} ${namespace}`);
    return OK;
  };
  const requests = Object.assign(new FakeRequests(), { request }) as Requests;
  const dropped: string[] = [];
  const events = new EventWriter(requests, clock, (reason, result) => {
    if (result === 'dropped') dropped.push(reason);
  });
  const report = (namespace: string, pods = 1): void => {
    const notice = { type: 'Normal', reason: 'WaitingForLock', message: 'waiting' } as const;
    for (let index = 0; index < pods; index += 1) {
      const name = `pod-${index}`;
      events.report({ type: 'pod-notice', pod: { namespace, name, uid: name }, notice });
    }
  };
  return { time, written, dropped, report };
}

describe('EventWriter', () => {
  it.each([
    ['a hanging webhook', ['slow'], 40],
    ['hanging webhooks in 8 namespaces', [...Array(8).keys()].map((n) => `slow-${n}`), 40],
    ['more Events than the queue holds', ['slow'], 3_000],
    ['more Events than the rate limit allows', ['busy'], 900],
  ])("writes a namespace's Event at once beside %s", async (_, neighbours, pods) => {
    const { time, written, report } = writer(30_000);
    for (const namespace of neighbours) report(namespace, pods);
    await time.advance(3_000);
    report('other');
    await time.advance(500);
    expect(written).toContain('POST other');
  });

  it('drops the Events of a namespace that has filled the queue', () => {
    const { dropped, report } = writer(30_000);
    report('slow', 3_000);
    expect(dropped).toHaveLength(2_000);
  });

  it('writes the Events of a namespace with a slow webhook, four at a time', async () => {
    const { time, written, report } = writer(10_000);
    report('slow', 40);
    await time.advance(100_500);
    expect(written).toHaveLength(40);
  });

  it('patches a repeated Event only after its slow creation', async () => {
    const { time, written, report } = writer(1_000);
    report('slow');
    report('slow');
    await time.advance(2_000);
    expect(written).toEqual(['POST slow', 'PATCH slow']);
  });
});

it('takeFairly gives what a namespace does not need to the others', () => {
  const tasks = Array.from('aaaaaaaabbbbbbbbc', (namespace) => ({ namespace }));
  const take = (count: number) => takeFairly(tasks, count).map(({ namespace }) => namespace);
  expect(take(7).join('')).toBe('caaabbb');
  expect(take(1)).toEqual(['c']);
  expect(take(100)).toHaveLength(tasks.length);
});

describe('beside a namespace', () => {
  async function withNeighbour() {
    const world = new PodLockWorld();
    const body = { metadata: { name: 'batch' } };
    await world.request({ method: 'POST', path: '/api/v1/namespaces', body });
    return world;
  }

  it(
    'with hundreds of waiting Pods, a Pod learns why it waits in the next scan',
    { tags: 'long' },
    async () => {
      const world = await withNeighbour();
      for (let index = 0; index < 400; index += 1) {
        const metadata = { name: `job-${index}`, labels: { 'leasehold.dev/lock': 'a' } };
        const spec = { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }] };
        const path = '/api/v1/namespaces/batch/pods';
        await world.request({ method: 'POST', path, body: { metadata, spec } });
      }
      const operator = await world.operate();
      await world.holderAndNext();
      await world.time.advance(2_000);
      expect(noticesAbout(operator, 'next')).toEqual([expect.stringMatching(/^WaitingForLock/)]);
    },
  );

  it('whose requests hang, a stolen lock is reported at once', async () => {
    const world = await withNeighbour();
    const operator = await world.operate();
    await world.holderAndWaiter();
    const { labels, annotations = {} } = world.lease('invoices')?.metadata ?? {};
    const holder = Object.keys(annotations).find((key) => key.startsWith(HOLDER_PREFIX)) ?? '';
    const theft = { metadata: { annotations: { [holder]: null } } };
    const path = '/apis/coordination.k8s.io/v1/namespaces/batch/leases';
    const copy = { metadata: { name: 'copy', labels, annotations } };
    await world.request({ method: 'POST', path, body: copy });
    intercept(operator.requests, async (request, send) => {
      if (request.path.startsWith(path)) await pause(operator.host, 10_000);
      return send();
    });
    await world.patch(`${path}/copy`, theft);
    await world.patchLease('invoices', theft);
    await world.time.advance(100);
    expect(operator.reports.filter(({ type }) => type === 'lost')).toMatchObject([
      { namespace: 'default', how: 'stolen' },
    ]);
  });
});
