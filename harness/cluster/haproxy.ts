import { writeFile } from 'node:fs/promises';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from '../process/ports.ts';
import { SupervisedProcess } from '../process/process.ts';
import { POLL_TIMEOUT_MS } from '../util/durations.ts';
import type { Cluster } from './server.ts';

export interface HaProxy extends AsyncDisposable {
  readonly url: string;
  /** Resolves when all API servers pass their health checks, and so get new connections. */
  untilAllUp(): Promise<void>;
}

/** Starts HAProxy as a TCP load balancer in front of all API servers of the cluster. */
export async function startHaProxy({ directory, apiServers }: Cluster): Promise<HaProxy> {
  const address = `127.0.0.1:${await freePort()}`;
  const socket = join(directory, 'haproxy.sock');
  const config = join(directory, 'haproxy.cfg');
  await writeFile(
    config,
    renderConfig(
      address,
      socket,
      apiServers.map(({ port }) => port),
    ),
  );
  const proxy = await SupervisedProcess.start({
    command: 'haproxy',
    arguments: ['-db', '-f', config],
    logPath: join(directory, 'haproxy.log'),
  });
  const areAllUp = async (): Promise<boolean> => {
    const stats = await text(createConnection(socket).end('show stat\n')).catch(() => '');
    return stats.match(/,UP,.*,L7OK,/g)?.length === apiServers.length;
  };
  return {
    url: `https://${address}`,
    untilAllUp: () => proxy.waitUntil(areAllUp, POLL_TIMEOUT_MS),
    [Symbol.asyncDispose]: () => proxy.end(),
  };
}

function renderConfig(address: string, socket: string, ports: readonly number[]): string {
  return `\
global
  maxconn 400
  stats socket ${socket}

listen kube-apiserver
  bind ${address}
  mode tcp
  balance roundrobin
  retries 1
  option redispatch
  option httpchk GET /readyz
  timeout connect 5s
  timeout check 10s
  timeout client 35s
  timeout server 35s
  default-server check check-ssl verify none
${ports.map((port) => `  server port-${port} 127.0.0.1:${port}`).join('\n')}
`;
}
