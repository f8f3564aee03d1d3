import { describe, expect, it } from 'vitest';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import type { Transport } from '../../../src/kube/transport/transport.ts';
import type { WatchStream } from '../../../src/kube/informer/watch-stream.ts';
import { createAuthority } from '../../../harness/cluster/certificates.ts';
import { transportTo } from './local-server.ts';
import { FIRST_EVENT, openWatch, startServer } from './named-server.ts';

const authority = await createAuthority();

/** A client of a server with so many streams on a connection of HTTP/2; see {@link startServer}. */
async function serve(
  streams?: number,
  authorization: ClusterAccess['authorization'] = () => 'Bearer token',
) {
  const { port, sockets } = await startServer(authority, '127.0.0.1', streams);
  let tls = { ca: authority.certificate };
  const transport = transportTo(port, {
    server: `https://127.0.0.1:${String(port)}/prefix`,
    get tls() {
      return tls;
    },
    authorization,
  });
  const renewTls = (): void => {
    tls = { ...tls };
  };
  return { transport, sockets, renewTls };
}

function openMany(transport: Transport, count: number): Promise<WatchStream[]> {
  return Promise.all(Array.from({ length: count }, () => openWatch(transport)));
}

/** Each has to tell of its first event. */
async function expectEvents(streams: readonly WatchStream[]): Promise<void> {
  const first = (stream: WatchStream): Promise<string> =>
    new Promise((resolve, reject) => {
      stream.read((bytes) => resolve(bytes.toString()), reject);
    });
  expect(await Promise.all(streams.map(first))).toEqual(streams.map(() => FIRST_EVENT));
}

describe('many watches', () => {
  it('share connections past the first few', async () => {
    const { transport, sockets } = await serve();
    await expectEvents(await openMany(transport, 60));
    expect(sockets.size).toBe(17);
  });

  it('that come together open no more on a connection than the server allows', async () => {
    const { transport, sockets } = await serve(10);
    await openMany(transport, 16);
    await expectEvents(await openMany(transport, 44));
    expect(sockets.size).toBe(16 + 5);
  });

  it('take other connections once the settings of TLS have changed, and go on over the old ones', async () => {
    const { transport, sockets, renewTls } = await serve();
    const before = await openMany(transport, 17);
    renewTls();
    const after = await openWatch(transport);
    expect(sockets.size).toBe(17 + 1);
    await expectEvents([...before, after]);
  });

  it('have a connection each where the server does not speak HTTP/2', async () => {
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

  it('free their place when closed', async () => {
    const { transport, sockets } = await serve(14);
    const fill = async (): Promise<WatchStream[]> => [
      ...(await openMany(transport, 16)),
      ...(await openMany(transport, 14)),
    ];
    for (const stream of await fill()) stream.close();
    // The shared connection stays for a while.
    await expect.poll(() => sockets.size, { timeout: 30_000 }).toBe(1);
    await expectEvents(await fill());
    expect(sockets.size).toBe(16 + 1);
  });

  it('tell of a refusal, over either protocol', async () => {
    const { transport } = await serve();
    const { signal } = new AbortController();
    for (let count = 0; count < 18; count += 1) {
      const refused = await transport.openWatch('/leases', { status: '403' }, 10_000, signal);
      expect(refused).toMatchObject({ kind: 'refused', status: 403, reason: 'Forbidden' });
      await openWatch(transport);
    }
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
    ['at first', false, 'unknown'],
    ['after a refusal', true, 'refused'],
  ])('do not wait for credentials that never come, %s', async (_, when, kind) => {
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
