import { request } from 'node:https';
import { writeFile } from 'node:fs/promises';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { connect, type LeaseholdEvent } from '../../../src/index.ts';
import { ApiServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { ApiClient } from '../../../harness/cluster/client.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/default/leases';

const directory = useDirectory();
let server: ApiServer;

beforeEach(async () => {
  server = await ApiServer.start({ port: await freePort() });
  return () => server.stop();
});

async function kubeconfigFor(name: string): Promise<{ token: string; kubeconfig: string }> {
  const token = server.token({ user: name });
  const kubeconfig = directory(name);
  await writeFile(kubeconfig, server.kubeconfig({ token }));
  return { token, kubeconfig };
}

describe('the library on the embedded API server', () => {
  it('a client loses its lock when its requests stall, and another client acquires the lock', async () => {
    const unlucky = await kubeconfigFor('unlucky');
    const lucky = await kubeconfigFor('lucky');
    const events: LeaseholdEvent[] = [];
    const first = await connect({
      kubeconfig: unlucky.kubeconfig,
      ttl: '2s',
      onEvent: (event) => events.push(event),
    });
    const second = await connect({
      kubeconfig: lucky.kubeconfig,
      ttl: LONG_TTL,
      onEvent: () => undefined,
    });
    const held = await first.lock('fragile').acquire();
    const end = server.interrupt({ token: unlucky.token, kind: 'stall' });
    const next = await second.lock('fragile').acquire();
    expect(held.valid).toBe(false);
    expect(held.signal.aborted).toBe(true);
    expect(next.fence).toBeGreaterThan(held.fence);
    end();
    await next.release();
    await Promise.all([first.close(), second.close()]);
  });

  it('keeps its lock across an API server restart on the same port', async () => {
    const { kubeconfig } = await kubeconfigFor('patient');
    const client = await connect({ kubeconfig, ttl: LONG_TTL });
    const held = await client.lock('kept').acquire();
    const { port } = server;
    await server.stop();
    server = await ApiServer.start({ port, state: server.state() });
    expect(held.valid).toBe(true);
    await held.release();
    expect(server.handler.store.get('leases', 'default/kept')).toBeUndefined();
    await client.close();
  });
});

describe('ApiServer.interrupt', () => {
  it('resets only the connections of the given token', async () => {
    const token = server.token({ user: 'cut' });
    const cut = new ApiClient(server.url, server.ca, token);
    const other = new ApiClient(server.url, server.ca, server.adminToken);
    const end = server.interrupt({ token, kind: 'reset' });
    await expect(cut.request('GET', LEASES)).rejects.toThrow();
    expect((await other.request('GET', LEASES)).status).toBe(200);
    end();
    expect((await cut.request('GET', LEASES)).status).toBe(200);
    cut.closeConnections();
    other.closeConnections();
  });

  it('opens no watch if the client disconnected while the response was delayed', async () => {
    const gone = Promise.withResolvers<undefined>();
    await using own = await ApiServer.start({ onServed: () => gone.resolve(undefined) });
    const answer = own.handler.handle.bind(own.handler);
    const stalled = Promise.withResolvers<() => void>();
    vi.spyOn(own.handler, 'handle').mockImplementation((received) => {
      stalled.resolve(own.interrupt({ kind: 'stall' }));
      return answer(received);
    });
    const headers = { authorization: `Bearer ${own.adminToken}` };
    const call = request(`${own.url}${LEASES}?watch=true`, { ca: own.ca, headers });
    call.on('error', () => undefined).end();
    const end = await stalled.promise;
    call.destroy();
    await gone.promise;
    end();
    expect(own.handler.watches).toBe(0);
  });
});
