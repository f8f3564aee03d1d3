import { createServer, type ServerResponse } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { noResponse, type Outcome } from '../../../src/kube/outcome.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { MAX_REQUESTS } from '../../../src/operator/concurrency.ts';
import { CountingTransport } from '../../../src/operator/metrics/counting-transport.ts';
import { limitPerNamespace } from '../../../src/operator/namespace-limiter.ts';
import { pause } from '../../../src/util/clock.ts';
import { PodLockWorld } from '../pod-locks/pod-lock-world.ts';
import { accessTo, listen } from '../support/local-server.ts';
import { intercept } from './operator-world.ts';

it('requests that hang in one namespace do not delay another, and fail unsent after a long wait', async () => {
  const world = new PodLockWorld();
  const { host, requests } = world.process('operator', '');
  intercept(requests, async ({ path }) => {
    if (path.includes('/slow/')) await pause(host, 30_000);
    return noResponse(new Error('sent'));
  });
  const limited = limitPerNamespace(requests, host);
  const get = (namespace: string): Promise<Outcome<unknown>> =>
    limited.request({ method: 'GET', path: `/api/v1/namespaces/${namespace}/pods` });
  const slow = Array.from({ length: 100 }, () => get('slow'));
  expect(await get('other')).toMatchObject({ sent: true });
  await world.time.advance(30_001);
  const sent = (await Promise.all(slow)).filter((one) => one.kind === 'unknown' && one.sent);
  expect(sent).toHaveLength(MAX_REQUESTS.perNamespace);
  const later = get('slow');
  await world.time.advance(30_001);
  expect(await later).toMatchObject({ sent: true });
});

it.each([2, 8, 40])(
  'requests that hang in %i namespaces leave a connection for another',
  async (count) => {
    const { host, requests } = new PodLockWorld().process('operator', '');
    let hanging = 0;
    intercept(requests, async ({ path }) => {
      if (path.includes('/slow-')) await new Promise(() => (hanging += 1));
      return noResponse(new Error('sent'));
    });
    const limited = limitPerNamespace(requests, host);
    const get = (namespace: string) =>
      limited.request({ method: 'GET', path: `/api/v1/namespaces/${namespace}/pods` });
    for (let at = 0; at < count * 100; at += 1) void get(`slow-${Math.floor(at / 100)}`);
    expect(await get('other')).toMatchObject({ sent: true });
    expect(hanging).toBeLessThan(MAX_REQUESTS.total);
  },
);

it(
  'the operator uses only one namespace’s share of its connections to ungate the holders of a semaphore',
  { tags: 'long' },
  async () => {
    const world = new PodLockWorld();
    for (let at = 0; at < 50; at += 1) await world.gated(`pod-${at}`, { permits: '50' });
    const { host, requests, lead } = world.operator({ podLocks: true });
    let [pending, maxPending] = [0, 0];
    let isRejecting = true;
    intercept(requests, async ({ method, query }, send) => {
      if (method !== 'PATCH' || query?.dryRun) return send();
      if (isRejecting) return noResponse(new Error('the webhook is down'));
      pending += 1;
      maxPending = Math.max(maxPending, pending);
      await pause(host, 1_000);
      pending -= 1;
      return send();
    });
    lead();
    await world.time.advance(1_000);
    isRejecting = false;
    await world.time.advance(60_000);
    expect(world.ungated()).toHaveLength(50);
    expect(maxPending).toBe(MAX_REQUESTS.perNamespace);
  },
);

it('the operator has a connection for every request that the limiter admits', async () => {
  const responses: ServerResponse[] = [];
  const server = createServer((_, response) => {
    responses.push(response);
    if (responses.length < MAX_REQUESTS.total) return;
    for (const one of responses) one.end('{}');
  });
  const access = accessTo(await listen(server));
  const transport = new CountingTransport({ access, clock: systemClock() }, () => undefined);
  onTestFinished(() => transport.close());
  const outcomes = await Promise.all(
    Array.from({ length: MAX_REQUESTS.total }, () =>
      transport.request({ method: 'GET', path: '/x', deadline: 60_000 }),
    ),
  );
  expect(outcomes.filter(({ kind }) => kind === 'done')).toHaveLength(MAX_REQUESTS.total);
});
