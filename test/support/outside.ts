import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { request as ask } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { PortForwarding } from '../../harness/cluster/port-forwarding.ts';

/**
 * A proxy that simulates access from outside a cluster. From outside, clients can reach Pods only through the API
 * server.
 */
export interface ClusterProxy extends AsyncDisposable {
  readonly url: string;
  readonly forwarding: PortForwarding;
}

/** Starts a proxy that forwards all requests to the cluster as the admin, and emulates port forwarding itself. */
export async function startClusterProxy(cluster: ClusterAccess): Promise<ClusterProxy> {
  const pass = (request: IncomingMessage, response: ServerResponse): void => {
    const { method, headers } = request;
    const onward = ask(new URL(request.url ?? '', cluster.url), {
      method,
      ca: cluster.ca,
      agent: false,
      headers: { ...headers, authorization: `Bearer ${cluster.adminToken}` },
    });
    onward.on('response', (upstream) => {
      response.writeHead(upstream.statusCode ?? 0, upstream.headers);
      upstream.pipe(response);
    });
    onward.on('error', () => response.destroy());
    response.on('close', () => onward.destroy());
    request.pipe(onward);
  };
  const server = createServer(pass);
  const forwarding = new PortForwarding(server);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    forwarding,
    async [Symbol.asyncDispose]() {
      forwarding.cut();
      server.closeAllConnections();
      server.close();
      await once(server, 'close');
    },
  };
}
