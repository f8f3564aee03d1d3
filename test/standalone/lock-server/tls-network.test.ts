import { once } from 'node:events';
import { connect as connectTcp, createServer } from 'node:net';
import { connect } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { LineSplitter } from '../../../src/lock-server/server/messages.ts';
import { tlsNetwork } from '../../../src/lock-server/server/tls-network.ts';
import { listen } from '../support/local-server.ts';

describe('lock server connections', () => {
  it('are closed after a timeout even if the peer leaves the TCP connection half-open', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const accepted: PromiseWithResolvers<void> = Promise.withResolvers();
    const closed: PromiseWithResolvers<void> = Promise.withResolvers();
    const listening = await tlsNetwork({ port: 0, host: '127.0.0.1' }).listen((channel) => {
      channel.end();
      accepted.resolve();
      return { received: () => undefined, closed: () => closed.resolve() };
    });
    const port = Number(listening.address.split(':').at(-1));
    // Skip certificate verification, because this local test server generates its own certificate.
    const options = { host: '127.0.0.1', port, rejectUnauthorized: false, allowHalfOpen: true };
    const socket = connect(options);
    socket.on('error', () => undefined);
    socket.resume();
    await accepted.promise;
    await new Promise((resolve) => socket.once('end', resolve));
    await vi.advanceTimersByTimeAsync(60_000);
    await closed.promise;
    socket.destroy();
    listening.close();
  });

  it('deliver consecutive client writes promptly and in order', async () => {
    const said = ['one\n', 'two\nthree\n', 'fünf\n'];
    let heard = '';
    const all = Promise.withResolvers<string>();
    const listening = await tlsNetwork({ port: 0, host: '127.0.0.1' }).listen(() => ({
      ...silent,
      received(text) {
        heard += text;
        if (heard.length >= said.join('').length) all.resolve(heard);
      },
    }));
    const opened = (): void => said.forEach((text) => channel.write(text));
    const channel = tlsNetwork().dial(listening, { ...silent, opened });
    expect(await all.promise).toBe(said.join(''));
    channel.destroy();
    listening.close();
  });

  it('are limited by closing the oldest unfinished TLS handshake, never an established connection', async () => {
    // Fake timers keep the client's handshake timeout from closing a connection.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const network = tlsNetwork({ port: 0, host: '127.0.0.1', maxSockets: 2 });
    const listening = await network.listen((channel) => ({
      ...silent,
      received: (text) => channel.write(text),
    }));
    onTestFinished(() => listening.close());
    const closed: string[] = [];
    const join = (name: string): Promise<string> =>
      new Promise((resolve) => {
        const channel = network.dial(listening, {
          opened: () => channel.write('accepted'),
          received: resolve,
          closed: () => {
            closed.push(name);
            resolve('closed');
          },
        });
        onTestFinished(() => channel.destroy());
      });
    expect(await join('first')).toBe('accepted');
    const idle = connectTcp(Number(listening.address.split(':').at(-1)), '127.0.0.1');
    const evicted = new Promise((resolve) => idle.on('error', resolve).on('close', resolve));
    await once(idle, 'connect');
    expect(await join('second')).toBe('accepted');
    await evicted;
    expect(await join('third')).toBe('closed');
    expect(closed).toEqual(['third']);
  });

  it('yield the same lines regardless of chunking, and reject a line that is too long', () => {
    const text = 'one\n\nthree\nfo';
    for (let cut = 0; cut <= text.length; cut += 1) {
      const read = (lines: LineSplitter) =>
        [text.slice(0, cut), text.slice(cut)].flatMap((piece) => lines.push(piece));
      expect(read(new LineSplitter(5))).toEqual(['one', '', 'three']);
      expect(read(new LineSplitter(4))).toContain(undefined);
    }
    expect(new LineSplitter(4).push('endless')).toBeUndefined();
  });

  const silent = { received: () => undefined, closed: () => undefined };

  /** Connects to this address, and resolves with the reason why the connection closed. */
  function closeReasonOf(address: string): Promise<string> {
    return new Promise((closed) => {
      tlsNetwork().dial({ address, key: 'k' }, { ...silent, closed });
    });
  }

  it('report a connection reset or a wrong certificate with a link to the service mesh docs', async () => {
    const cutting = createServer((socket) => socket.once('data', () => socket.destroy()));
    expect(await closeReasonOf(`127.0.0.1:${await listen(cutting)}`)).toMatch(
      /mesh: see docs\/guides\/lock-server\.md#/,
    );
    const other = await tlsNetwork({ port: 0, host: '127.0.0.1' }).listen(() => silent);
    expect(await closeReasonOf(other.address)).toMatch(
      /another server .* docs\/guides\/lock-server\.md#/,
    );
    other.close();
  });

  it.each([
    [{ host: 'fd00::7', port: undefined }, /^\[fd00::7\]:\d+$/],
    [{ host: 'orders-0', port: 30_718 }, /^orders-0:30718$/],
  ])('use the advertised address %j instead of the listen address', async (advertise, expected) => {
    const listening = await tlsNetwork({ port: 0, host: '127.0.0.1', advertise }).listen(
      () => silent,
    );
    expect(listening.address).toMatch(expected);
    listening.close();
  });
});
