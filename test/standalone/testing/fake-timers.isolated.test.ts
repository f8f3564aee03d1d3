import { expect, it, onTestFinished, vi } from 'vitest';
import { untilAborted, type Leasehold } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';

type Work = (hold: { readonly signal: AbortSignal }) => Promise<void>;

it.each<[string, (client: Leasehold, work: Work) => Promise<unknown>]>([
  ['a lock', (client, work) => client.lock('x').run(work)],
  ['a term', (client, work) => client.election('x').run(work)],
])('close() ends under fake timers if the work of %s rejects on its abort', async (_, run) => {
  const server = await ApiServer.start();
  onTestFinished(() => {
    vi.useRealTimers();
    return server.stop();
  });
  const client = await connectToServer(server);
  const started = Promise.withResolvers<undefined>();
  run(client, async ({ signal }) => {
    started.resolve(undefined);
    await untilAborted(signal);
    signal.throwIfAborted();
  }).catch(() => undefined);
  await started.promise;
  vi.useFakeTimers();
  await client.close();
  vi.useRealTimers();
  const next = await connectToServer(server);
  expect(
    (
      await next
        .lock('x')
        .status()
        .catch(() => next.election('x').status())
    ).holders,
  ).toEqual([]);
  await next.close();
});
