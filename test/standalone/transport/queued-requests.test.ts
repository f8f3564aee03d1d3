import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  createAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { ConnectionManager } from '../../../src/kube/transport/connection-manager.ts';
import { Endpoint } from '../../../src/kube/transport/endpoint.ts';
import { MAX_SOCKETS, Sockets } from '../../../src/kube/transport/sockets.ts';
import { accessTo, listen } from '../support/local-server.ts';

const authority = await createAuthority();
const { certificate: cert, key } = await createServingCertificate(authority, ['127.0.0.1']);

/** Starts five requests at once in a pool of one connection. Each takes two seconds by the client's clock. */
async function sendOverOneConnection() {
  let now = 0;
  const clock = { ...systemClock(), now: () => now };
  const port = await listen(
    createServer({ cert, key }, (_, response) => {
      now += 2_000;
      response.end();
    }),
  );
  const server = `https://127.0.0.1:${port}`;
  const access = accessTo(port, { server, tls: { ca: authority.certificate } });
  const sockets = new Sockets(access, clock, { ...MAX_SOCKETS, requests: 1 });
  const connections = new ConnectionManager(new Endpoint(access, clock), sockets, clock);
  onTestFinished(() => connections.close());
  let dials = 0;
  const send = async () => {
    const call = connections.start({ method: 'GET', onDial: () => (dials += 1) }, '/', {}).end();
    const [response] = (await once(call, 'response')) as [IncomingMessage];
    const listeners = ['error', 'session', 'secureConnect'].map((event) =>
      response.socket.listenerCount(event),
    );
    response.resume();
    return { isReused: call.reusedSocket, listeners };
  };
  const calls = await Promise.all(Array.from({ length: 5 }, send));
  return { dials, calls };
}

describe("a request that has waited in the queue of Node's agent", () => {
  test('leaves no listeners on its connection', async () => {
    const { calls } = await sendOverOneConnection();
    expect(calls[4]?.listeners).toEqual(calls[1]?.listeners);
  });

  test('knows that its connection is reused', async () => {
    const { calls } = await sendOverOneConnection();
    expect(calls.map(({ isReused }) => isReused)).toEqual([false, true, true, true, true]);
  });

  test('does not start the backoff of new connections', async () => {
    const { dials } = await sendOverOneConnection();
    expect(dials).toBe(1);
  });
});
