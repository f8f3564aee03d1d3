import { describe, expect, it } from 'vitest';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import type { WatchStream } from '../../../src/kube/informer/watch-stream.ts';
import { createAuthority } from '../../../harness/cluster/certificates.ts';
import { transportTo } from '../support/local-server.ts';
import { FIRST_EVENT, openWatch, startServer } from '../support/named-server.ts';

const authority = await createAuthority();

/** Starts a server and a client. The server allows `streams` streams per HTTP/2 connection; see {@link startServer}. */
async function serve(
  streams?: number,
  authorization: ClusterAccess['authorization'] = () => 'Bearer token',
) {
  const server = await startServer(authority, '127.0.0.1', streams);
  const { port, sockets } = server;
  let tls = { ca: authority.certificate };
  const transport = transportTo(port, {
    server: `https://127.0.0.1:${port}/prefix`,
    get tls() {
      return tls;
    },
    authorization,
  });
  const renewTls = (): void => {
    tls = { ...tls };
  };
  return { transport, server, sockets, renewTls };
}

function openMany(transport: Transport, count: number): Promise<WatchStream[]> {
  return Promise.all(Array.from({ length: count }, () => openWatch(transport)));
}

/** Tries to open three watches at once, and returns the `Retry-After` of each. */
async function retryDelays(transport: Transport): Promise<(number | undefined)[]> {
  const { signal } = new AbortController();
  const outcomes = await Promise.all(
    [1, 2, 3].map(() => transport.openWatch('/watch', {}, 10_000, signal)),
  );
  return outcomes.map((outcome) => (outcome.kind === 'refused' ? outcome.retryAfter : undefined));
}

/** Asserts that every watch delivers its first event. */
async function expectEvents(streams: readonly WatchStream[]): Promise<void> {
  const first = (stream: WatchStream): Promise<string> =>
    new Promise((resolve, reject) => {
      stream.read((bytes) => resolve(bytes.toString()), reject);
    });
  expect(await Promise.all(streams.map(first))).toEqual(streams.map(() => FIRST_EVENT));
}

describe('many watches', () => {
  it('use a dedicated connection each for the first 16 watches, and a shared HTTP/2 connection for the rest', async () => {
    const { transport, sockets } = await serve();
    await expectEvents(await openMany(transport, 60));
    expect(sockets.size).toBe(17);
  });

  it("respect the server's stream limit when they are opened concurrently", async () => {
    const { transport, sockets } = await serve(10);
    await openMany(transport, 16);
    await expectEvents(await openMany(transport, 44));
    expect(sockets.size).toBe(16 + 5);
  });

  it('use a new connection after a TLS change, while existing watches continue', async () => {
    const { transport, sockets, renewTls } = await serve();
    const before = await openMany(transport, 17);
    renewTls();
    const after = await openWatch(transport);
    expect(sockets.size).toBe(17 + 1);
    await expectEvents([...before, after]);
  });

  it('get one connection each if the server does not support HTTP/2', async () => {
    const { transport, sockets } = await serve(0);
    await expectEvents(await openMany(transport, 20));
    expect(sockets.size).toBe(20);
  });

  it('all end when their connections break, and can be opened again', async () => {
    const { transport, sockets } = await serve();
    const ends = (await openMany(transport, 30)).map(
      (stream) => new Promise((resolve) => stream.read(() => undefined, resolve)),
    );
    for (const socket of sockets) socket.destroy();
    await Promise.all(ends);
    await expectEvents(await openMany(transport, 30));
  });

  it('free their connection or stream slot when closed', async () => {
    const { transport, sockets } = await serve(14);
    const fill = async (): Promise<WatchStream[]> => [
      ...(await openMany(transport, 16)),
      ...(await openMany(transport, 14)),
    ];
    for (const stream of await fill()) stream.close();
    // The 16 dedicated connections close with their watches. The shared HTTP/2 connection stays open for reuse.
    await expect.poll(() => sockets.size, { timeout: 30_000 }).toBe(1);
    await expectEvents(await fill());
    expect(sockets.size).toBe(16 + 1);
  });

  it('report a rejection over both HTTP/1.1 and HTTP/2', async () => {
    const { transport } = await serve();
    const { signal } = new AbortController();
    for (let count = 0; count < 18; count += 1) {
      const refused = await transport.openWatch('/leases', { status: '403' }, 10_000, signal);
      expect(refused).toMatchObject({ kind: 'refused', status: 403, reason: 'Forbidden' });
      await openWatch(transport);
    }
  });

  it('leave the shared connection to a replica that shuts down, without a wait', async () => {
    const { transport, server } = await serve();
    const before = await openMany(transport, 17);
    server.shutDown('open');
    expect(await retryDelays(transport)).toEqual([0, 0, 0]);
    await expectEvents([...before, ...(await openMany(transport, 3))]);
  });

  it('wait for Retry-After if a new shared connection reaches that replica too', async () => {
    const { transport, server } = await serve();
    await openMany(transport, 17);
    server.shutDown('all');
    await retryDelays(transport);
    expect(await retryDelays(transport)).toEqual([5_000, 5_000, 5_000]);
    expect(server.greeted).toHaveLength(18);
  });

  it('are not opened once their signal has aborted', async () => {
    const { transport } = await serve();
    await openMany(transport, 16);
    const stopping = new AbortController();
    const opening = transport.openWatch('/leases', {}, 10_000, stopping.signal);
    stopping.abort();
    expect(await opening).toMatchObject({ kind: 'unknown' });
  });

  it.each([
    ['before the request', false, 'unknown'],
    ['after a 401', true, 'refused'],
  ])('stop waiting for credentials when aborted, %s', async (_, when, kind) => {
    const asked = Promise.withResolvers<undefined>();
    const { transport } = await serve(undefined, (refused) => {
      if (refused !== when) return 'Bearer old';
      asked.resolve(undefined);
      return new Promise<never>(() => undefined);
    });
    const stopping = new AbortController();
    const opening = transport.openWatch('/leases', { status: '401' }, 10_000, stopping.signal);
    await asked.promise;
    stopping.abort();
    expect(await opening).toMatchObject({ kind });
  });
});
