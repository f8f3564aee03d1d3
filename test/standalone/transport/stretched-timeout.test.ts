import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { ConnectionMonitor } from '../../../src/kube/transport/connection-monitor.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import { ServerHealth } from '../../../src/kube/transport/server-health.ts';
import { Transport } from '../../../src/kube/transport/transport.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { accessTo, listen } from '../support/local-server.ts';

const { signal: active } = new AbortController();

test.each([
  [15_000, 'its caller would retry it', active, undefined],
  [5_000, 'its caller has given up', AbortSignal.abort(), undefined],
  [5_000, 'it is sent only once', undefined, undefined],
  [8_000, 'that is the --request-timeout', active, 8_000],
])(
  'on a congested server, a timeout of 5 s ends a request after %i ms if %s',
  async (expectedMs, _, retriedUntil, limit) => {
    const server = createServer();
    const time = new VirtualTime();
    const clock = new VirtualHost(time);
    const transport = new Transport(accessTo(await listen(server)), clock, limit);
    const health = new ServerHealth({ clock, random: () => 0.5, observe: () => undefined });
    const monitor = new ConnectionMonitor(transport, clock, health, () => undefined);
    onTestFinished(() => transport.close());
    const send = async (limits?: Partial<KubeRequest>) => {
      const outcome = monitor.request({ method: 'GET', path: '/x', ...limits });
      const [, response] = (await once(server, 'request')) as [unknown, ServerResponse];
      return { outcome, response };
    };
    const late = await send();
    await time.advance(6_000);
    const { outcome } = await send({ deadline: 5_000, retriedUntil });
    const sentAt = time.now;
    late.response.end('{}');
    await late.outcome;

    expect(await time.settled(outcome)).toMatchObject({ kind: 'unknown' });
    expect(time.now - sentAt).toBe(expectedMs);
  },
);
