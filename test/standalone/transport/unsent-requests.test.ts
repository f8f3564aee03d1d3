import { createServer } from 'node:http';
import { describe, expect, it } from 'vitest';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { listen, transportTo } from '../support/local-server.ts';

const WRITE = { method: 'POST', path: '/x', body: {} } as const;
const UNSENT = { kind: 'unknown', sent: false };

/** Starts a server that throttles its first request for 2 s. */
async function throttling(settings?: Partial<ClusterAccess>) {
  const time = new VirtualTime();
  const startedAt = time.now;
  const receivedAt: number[] = [];
  const server = createServer((_, response) => {
    const isFirst = receivedAt.push(time.now - startedAt) === 1;
    response.writeHead(isFirst ? 429 : 201, { 'retry-after': '2' }).end('{}');
  });
  const transport = transportTo(await listen(server), settings, new VirtualHost(time));
  return { time, transport, receivedAt };
}

describe('a write is not sent', () => {
  it.each([
    ['after an abort', { signal: AbortSignal.abort() }],
    ['without time left', { deadline: 0 }],
    ['with an unescaped character in its path', { path: '/é' }],
  ])('%s', async (_, options) => {
    const { transport } = await throttling();
    const outcome = await transport.request({ ...WRITE, isCallerManaged: true, ...options });
    expect(outcome).toMatchObject(UNSENT);
  });

  it('if it is aborted while its credentials are read', async () => {
    const caller = new AbortController();
    const authorization = (): string => {
      caller.abort();
      return 'Bearer token';
    };
    const { transport } = await throttling({ authorization });
    expect(await transport.request({ ...WRITE, signal: caller.signal })).toMatchObject(UNSENT);
  });
});

describe('a write that got a 429', () => {
  async function throttled(queueSignal?: AbortSignal) {
    const setup = await throttling();
    const ended: PromiseWithResolvers<void> = Promise.withResolvers();
    const outcome = setup.transport.request({
      ...WRITE,
      queueSignal,
      onEnded: () => ended.resolve(),
    });
    await ended.promise;
    return { ...setup, outcome };
  }

  it('is sent again after its Retry-After', async () => {
    const { time, outcome, receivedAt } = await throttled();
    await time.advance(2_000);
    expect(await outcome).toMatchObject({ kind: 'done' });
    expect(receivedAt).toEqual([0, 2_000]);
  });

  it('stays rejected if its caller gives up before the retry', async () => {
    const caller = new AbortController();
    const { outcome } = await throttled(caller.signal);
    caller.abort();
    expect(await outcome).toMatchObject({ kind: 'refused', status: 429 });
  });
});
