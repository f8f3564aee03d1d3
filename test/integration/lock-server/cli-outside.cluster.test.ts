import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Held } from '../../../src/index.ts';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { renderKubeconfig } from '../../../harness/cluster/kubeconfig.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import { startClusterProxy, type ClusterProxy } from '../../support/outside.ts';
import { Program, eventually, type Finished } from '../../../harness/process/program.ts';
import { client } from '../../../harness/cluster/helpers.ts';

const fixture = useSharedFixture();
let outside: ClusterProxy;
let held: Held;
/** Whether new direct connections to the servers' advertised addresses succeed. */
let areReachable = true;

/**
 * Starts a lock server and waits until the server is ready. Returns a function that stops the server.
 *
 * @param pod - the Pod in which the server runs, if any
 * @param turnAway - handles incoming connections while the test simulates an unreachable server
 */
async function startServer(
  name: string,
  pod: string | undefined,
  turnAway: (socket: Socket) => void,
): Promise<() => Promise<void>> {
  const port = await freePort();
  const gate = createServer((socket) => {
    socket.on('error', () => undefined);
    if (!areReachable) {
      turnAway(socket);
      return;
    }
    const server = connect(port, '127.0.0.1');
    server.on('error', () => socket.destroy());
    server.pipe(socket).pipe(server);
  });
  await once(gate.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(gate.address() as AddressInfo).port}`;
  let KUBECONFIG = fixture().cluster.kubeconfigPath;
  if (pod !== undefined) {
    outside.forwarding.ports.set(`${pod}:${address.split(':')[1] ?? ''}`, port);
    KUBECONFIG = (await fixture().pod(pod, 'orders')).kubeconfig;
  }
  const ports = ['--port', String(port), '--http-port', '0', '--advertise', address];
  const ours = ['--kubeconfig', KUBECONFIG, '--ttl', '30s'];
  const server = fixture().start('server', name, ...ports, ...ours);
  await server.printedToStderr(/serves /);
  return async () => {
    await server.end();
    gate.close();
  };
}

/** Starts a command as if on a machine that can reach only the API server. */
async function start(words: readonly string[], environment = {}): Promise<Program> {
  const { namespace } = fixture();
  const KUBECONFIG = await fixture().file(renderKubeconfig(outside.url, '', {}));
  const [command = '', ...rest] = words;
  return Program.start([command, '-n', namespace, ...rest], { KUBECONFIG, ...environment });
}

async function run(words: readonly string[], environment = {}): Promise<Finished> {
  return (await start(words, environment)).finished;
}

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  const subject = { kind: 'ServiceAccount', name: 'orders', namespace } as const;
  await cluster.grant(namespace, subject, applicationRules());
  outside = await startClusterProxy(cluster);
  const stops = await Promise.all([
    startServer('orders', 'orders-0', (socket) => socket.destroy()),
    startServer('orders', 'orders-1', () => undefined),
    startServer('elsewhere', undefined, (socket) => socket.destroy()),
  ]);
  const { leasehold } = await client(cluster, namespace, { identity: 'holding' });
  held = await leasehold.server('orders').lock('order-17').acquire();
  await eventually('a server for every partition', async () => {
    const { output } = await fixture().run('ls');
    return output.match(/^\w+ +serving +\d +16 of 16$/gm)?.length === 2;
  });
  areReachable = false;
  return async () => {
    areReachable = true;
    await leasehold.close();
    await Promise.all(stops.map((stop) => stop()));
    await outside[Symbol.asyncDispose]();
  };
});

beforeEach(() => {
  outside.forwarding.refuse = () => undefined;
});

describe('when the Pods of lock servers are not directly reachable', () => {
  test('commands connect by port forwarding through the API server', async () => {
    const [listed, diagnosis] = await Promise.all([
      run(['ls', '--server', 'orders']),
      run(['doctor', '--verbose']),
    ]);
    expect(listed.code, listed.errors).toBe(0);
    expect(listed.output).toMatch(/^order-17 +holding-[0-9a-f]{8} +held /m);
    expect(diagnosis.output).toMatch(/^good +lock server orders: 2 servers can be reached/m);
    await eventually('the end of all connections', () => outside.forwarding.open === 0);
  });

  test('`leasehold watch` continues after its connections were closed', async () => {
    const watching = await start(['watch', 'order-17', '--server', 'orders']);
    await watching.printedToStderr(/watching lock/);
    outside.forwarding.cut();
    await held.release();
    await watching.printed(/ released +order-17 /);
    expect(await watching.end('SIGINT')).toMatchObject({ signal: 'SIGINT' });
    await eventually('the end of all connections', () => outside.forwarding.open === 0);
  });

  test("a failed port forward is reported with the kubelet's error message", async () => {
    const { ports } = outside.forwarding;
    const all = [...ports];
    ports.clear();
    const { code, errors } = await run(['ls', '--server', 'orders']);
    for (const [name, port] of all) ports.set(name, port);
    expect(code).toBe(69);
    expect(errors).toMatch(/127\.0\.0\.1:\d+: error forwarding port: orders-\d:\d+: connection /);
  });

  test('a missing port-forward permission is reported once', async () => {
    const message = 'User "jane" cannot create resource "pods/portforward"';
    outside.forwarding.refuse = () => ({ status: 403, message });
    const { code, errors } = await run(['ls', '--server', 'orders']);
    expect(code).toBe(69);
    expect(errors.split(message)).toHaveLength(2);
    expect(errors).toContain('resources ["pods/portforward"], verbs ["get", "create"]');
    expect(errors).toMatch(
      /kubectl exec orders-\d -n \S+ --kubeconfig \S+ --context \S+ -- leasehold ls --server orders/,
    );
  });

  test('commands do not try port forwarding from inside a Pod, or to a server that has no Pod', async () => {
    const before = outside.forwarding.requests.length;
    const [toOther, inPod] = await Promise.all([
      run(['ls', '--server', 'elsewhere']),
      run(['ls', '--server', 'orders'], { KUBERNETES_SERVICE_HOST: '127.0.0.1' }),
    ]);
    expect(toOther).toMatchObject({ code: 69 });
    expect(toOther.errors).toMatch(/127\.0\.0\.1:\d+: closed during the TLS handshake/);
    expect(inPod).toMatchObject({ code: 69 });
    expect(inPod.errors).toMatch(
      /127\.0\.0\.1:\d+: no response, perhaps because a NetworkPolicy blocks the connection/,
    );
    expect(outside.forwarding.requests).toHaveLength(before);
  });
});
