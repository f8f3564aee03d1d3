import { getEventListeners } from 'node:events';
import { createServer } from 'node:http';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { LONG_TERM } from '../../../harness/util/durations.ts';
import { untilAborted, type ConnectOptions, type Leadership } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { processWarnings, recordingLogger } from '../support/diagnostics.ts';
import { listen } from '../support/local-server.ts';

type Work = (leadership: Leadership) => unknown;

const server = await ApiServer.start();
afterAll(() => server[Symbol.asyncDispose]());

async function connected(options: ConnectOptions = {}) {
  const leasehold = await connectToServer(server, options);
  onTestFinished(() => leasehold.close());
  return leasehold;
}

const addListener: Work = ({ signal }) => signal.addEventListener('abort', () => undefined);

describe('a callback that returns while leading', () => {
  /** Runs the callback, and returns the levels of the log lines about its return. */
  async function levelsOf(work: Work): Promise<string[]> {
    const { logger, lines } = recordingLogger();
    await (await connected({ logger })).election('e', LONG_TERM).run(work);
    return lines
      .filter(({ message }) => /returned.*resigns/.test(message))
      .map(({ level }) => level);
  }

  it.each<[string, Work]>([
    ['adds an abort listener', addListener],
    ['sets onabort', ({ signal }) => void (signal.onabort = () => undefined)],
    [
      'awaits a start without I/O, and adds a listener',
      async (leadership) => {
        for (let step = 0; step < 100; step += 1) await Promise.resolve();
        addListener(leadership);
      },
    ],
  ])('causes a warning if it %s', async (_, work) => {
    expect(await levelsOf(work)).toEqual(['warn']);
  });

  it.each<[string, Work]>([
    [
      'awaits a fetch with the signal',
      async ({ signal }) => {
        const port = await listen(createServer((_, response) => response.end()));
        await fetch(`http://127.0.0.1:${String(port)}`, { signal });
        expect(getEventListeners(signal, 'abort')).not.toEqual([]);
      },
    ],
    [
      'wins a race with untilAborted',
      ({ signal }) => Promise.race([Promise.resolve(), untilAborted(signal)]),
    ],
    [
      'finds its work done',
      async ({ signal }) => {
        const isDone = await Promise.resolve<boolean>(true);
        if (isDone) return;
        await untilAborted(signal);
      },
    ],
    ['is a synchronous task', ({ signal }) => signal.throwIfAborted()],
    [
      'removes its listener',
      ({ signal }) => {
        const stop = (): void => undefined;
        signal.addEventListener('abort', stop);
        signal.removeEventListener('abort', stop);
      },
    ],
  ])('is logged as info if it %s', async (_, work) => {
    expect(await levelsOf(work)).toEqual(['info']);
  });

  it('causes one process warning without a logger, however often it runs', async () => {
    const warnings = processWarnings();
    const election = (await connected()).election('e', { ...LONG_TERM, retryPeriod: '100ms' });
    for (const work of [() => undefined, addListener, addListener]) await election.run(work);
    expect(warnings).toEqual([expect.stringContaining('await untilAborted(signal)')]);
  });
});
