import { once } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createAuthority } from '../../../harness/cluster/certificates.ts';
import { Endpoint } from '../../../src/kube/transport/endpoint.ts';
import { SharedConnections } from '../../../src/kube/transport/shared-connections.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { must } from '../support/world/helpers.ts';
import { accessTo } from '../support/local-server.ts';
import { startServer } from '../support/named-server.ts';

const PING_MS = 15_000;
const authority = await createAuthority();

/** Opens one watch on a shared HTTP/2 connection. */
async function watching() {
  const { port } = await startServer(authority, '127.0.0.1');
  const time = new VirtualTime();
  const clock = new VirtualHost(time);
  const server = `https://127.0.0.1:${port}`;
  const access = accessTo(port, { server, tls: { ca: authority.certificate } });
  const connections = new SharedConnections(access, new Endpoint(access, clock), clock);
  onTestFinished(() => connections.close());
  const open = async (path = '/watch') => {
    const stream = must(await connections.get(path, {}));
    if (stream instanceof Error) throw stream;
    const session = must(stream.session);
    const onError = vi.fn();
    await once(stream.on('error', onError).resume(), 'response');
    return { stream, session, onError };
  };
  return { time, open, ...(await open()) };
}

it('a connection stays open while the server acknowledges its pings', async () => {
  const { time, session, open } = await watching();
  for (let ping = 0; ping < 3; ping += 1) {
    await time.advance(PING_MS);
    // This response arrives after the acknowledgment.
    expect((await open()).session === session).toBe(true);
  }
});

it('the watches of a connection fail if a ping is not acknowledged before the next one', async () => {
  const { time, session, onError } = await watching();
  vi.spyOn(session, 'ping').mockReturnValue(true);
  await time.advance(2 * PING_MS - 1);
  expect(session.destroyed).toBe(false);
  await time.advance(1);
  expect(session.destroyed).toBe(true);
  await expect.poll(() => String(onError.mock.lastCall)).toContain('did not respond to a ping');
});

it('a connection without watches is closed', async () => {
  const { time, session, stream } = await watching();
  await once(stream.destroy(), 'close');
  await time.advance(PING_MS);
  expect(session.closed).toBe(true);
});

it('after a 5xx, new watches use another connection, and open watches continue', async () => {
  const { session, stream, open } = await watching();
  await open('/watch?status=503');
  expect((await open()).session === session).toBe(false);
  expect(stream.closed).toBe(false);
});
