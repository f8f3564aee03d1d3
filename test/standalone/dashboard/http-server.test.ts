import { once } from 'node:events';
import { createServer, request, type IncomingMessage } from 'node:http';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Message, Page } from '../../../src/dashboard/shared/messages.ts';
import { serveDashboard } from '../../../src/dashboard/server/serve-dashboard.ts';
import type { Cluster } from '../../../src/kube/cluster.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { listen, transportTo } from '../support/local-server.ts';

const LEASES = '/apis/coordination.k8s.io/v1';
const LOCK = {
  metadata: {
    name: 'invoices',
    namespace: 'default',
    uid: 'x',
    resourceVersion: '5',
    labels: { 'leasehold.dev/role': 'lock' },
    annotations: { 'holder.leasehold.dev/0a-1': 'v=1 session=a uid=a ttl=15 mode=exclusive' },
  },
};
const FORBIDDEN = { kind: 'Status', reason: 'Forbidden', message: 'it is forbidden', code: 403 };

/**
 * Simulates the API server's response. The user has read-only access to the namespace `default`, and no other access.
 */
async function respond(asked: IncomingMessage): Promise<[status: number, body: object]> {
  const { pathname } = new URL(asked.url ?? '', 'http://localhost');
  if (pathname === `${LEASES}/namespaces/default/leases`) {
    return [200, { kind: 'LeaseList', metadata: { resourceVersion: '5' }, items: [LOCK] }];
  }
  if (pathname.endsWith('/selfsubjectaccessreviews')) {
    const review = (await new Response(asked as never).json()) as {
      spec: { resourceAttributes: { verb: string } };
    };
    const allowed = ['get', 'list', 'watch'].includes(review.spec.resourceAttributes.verb);
    return [201, { status: { allowed } }];
  }
  if (pathname === `${LEASES}/leases`) return [403, FORBIDDEN];
  return [404, { kind: 'Status', reason: 'NotFound', message: 'not found', code: 404 }];
}

/** @param onRequest - called for each request; if it returns true, the request gets a 403 */
async function clusterWith(onRequest: (url: string) => boolean): Promise<Cluster> {
  const port = await listen(
    createServer((request, response) => {
      const { url = '' } = request;
      const isRefused = onRequest(url);
      if (!isRefused && url.includes('watch=true') && url.includes('/namespaces/')) {
        response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
        return;
      }
      void respond(request).then(([status, body]) => {
        response.writeHead(isRefused ? 403 : status, { 'content-type': 'application/json' });
        response.end(JSON.stringify(isRefused ? FORBIDDEN : body));
      });
    }),
  );
  const system = systemClock();
  // Run all timers immediately, so that retries do not slow down the test.
  const clock = { ...system, schedule: (_: number, task: () => void) => system.schedule(0, task) };
  const access = { source: 'a test' } as Cluster['access'];
  return { access, transport: transportTo(port), namespace: 'default', clock };
}

/** Logs in at the dashboard's URL, and returns a function that sends requests with the resulting cookie. */
async function pageAt(
  address: string,
): Promise<(path: string, body?: string) => Promise<Response>> {
  const cookie = (await fetch(address)).headers.get('set-cookie')?.split(';')[0] ?? '';
  const { origin } = new URL(address);
  return (path, body) =>
    fetch(origin + path, { headers: { cookie }, ...(body && { method: 'POST', body }) });
}

async function firstMessage({ body }: Response): Promise<Message> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  const [line = ''] = (await reader?.read())?.value?.split('\n') ?? [];
  await reader?.cancel();
  return JSON.parse(line.replace('data: ', '')) as Message;
}

it('the dashboard shows only the namespace that the user may read, and names the required RBAC role for a forbidden action', async () => {
  const dashboard = await serveDashboard(await clusterWith(() => false));
  onTestFinished(() => dashboard[Symbol.asyncDispose]());
  const { port, host } = new URL(dashboard.address);
  const malformed = request({ port, host: '127.0.0.1', path: '//[', headers: { host } }).end();
  const [refusal] = (await once(malformed, 'response')) as [IncomingMessage];
  expect(refusal.resume().statusCode).toBe(403);
  const send = await pageAt(dashboard.address);
  expect(await firstMessage(await send('/news'))).toMatchObject({
    setting: { cluster: 'a test', namespace: 'default' },
  });
  const { actions } = (await (await send('/pages/lock/default/invoices')).json()) as Page;
  expect(actions).toMatchObject([
    {
      repair: 'ask',
      forbidden: 'needs the role leasehold-repair: you are not permitted to update leases',
    },
    { repair: 'take', forbidden: expect.stringContaining('update, patch, delete') as string },
  ]);
});

it('the dashboard sends no API request before a browser connects, and then retries failed requests', async () => {
  let refusals = 3;
  const asked = vi.fn(() => (refusals -= 1) >= 0);
  const press = vi.fn(() => ({}));
  const panel = { press, subscribe: () => () => undefined };
  const dashboard = await serveDashboard(await clusterWith(asked), { panel });
  onTestFinished(() => dashboard[Symbol.asyncDispose]());
  const button = { method: 'POST', body: '"freeze worker-1"' };
  const stranger = await fetch(`${new URL(dashboard.address).origin}/panel`, button);
  expect(stranger.status).toBe(403);
  expect(press).not.toHaveBeenCalled();

  const send = await pageAt(dashboard.address);
  expect((await send('/panel', button.body)).status).toBe(200);
  expect(press.mock.calls).toEqual([['freeze worker-1']]);
  expect(asked).not.toHaveBeenCalled();

  const { setting } = await firstMessage(await send('/news'));
  expect(setting).toMatchObject({ cluster: 'a test', namespace: 'default' });
  expect(refusals).toBeLessThan(0);
});
