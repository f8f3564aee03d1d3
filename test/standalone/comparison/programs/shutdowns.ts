/** A process with `releaseOnSignals` gets SIGTERM while it works, and a rival waits for its turn. */
import type { ConnectOptions, Leasehold } from '../../../../src/index.ts';
import { FAULTS } from '../../sweep/faults.ts';
import { sleep } from '../../sweep/virtual-globals.ts';
import type { Program } from '../stage.ts';
import { overHttp } from './transport.ts';

type Work = (handle: { readonly signal: AbortSignal }) => Promise<void>;
type EntryPoint = (client: Leasehold, work: Work) => Promise<unknown>;

const LATENCY_MS = 20;
const SIGNAL_AFTER_MS = 2_000;
/** Longer than any shutdown. The signal handler has state of its own, which the next program must find reset. */
const REMAINING_MS = 40_000;

const ENTRY_POINTS: Readonly<Record<string, EntryPoint>> = {
  'lock.run': (client, work) => client.lock('x').run(work),
  'election.run': (client, work) => client.election('x').run(work),
  'shards.run': (client, work) => client.shards('x', { count: 1 }).run(work),
  // Its tick is 5 s after the start of virtual time.
  'job.run with retries': (client, work) =>
    client.job('x', { cron: '45 16 * * * *', atMost: '1m', retries: 1 }).run(work),
  'job.tryRun': (client, work) =>
    client.job('x', { cron: '0 12 * * *', atMost: '1m' }).tryRun(work),
};

const WORK_MS = { 'short work': 4_000, 'long work': 30_000 };

const SETTINGS: Readonly<Record<string, ConnectOptions>> = {
  'the defaults': {},
  'finishWithin 0': { finishWithin: 0 },
  'finishWithin 5 s': { finishWithin: '5s' },
};

export function* shutdowns(isFull: boolean): Iterable<Program> {
  for (const [api, enter] of Object.entries(ENTRY_POINTS))
    for (const [length, workMs] of Object.entries(WORK_MS))
      for (const [setting, options] of Object.entries(SETTINGS))
        for (const isHandled of [false, true]) {
          if (options.finishWithin !== undefined && (!isFull || api !== 'lock.run')) continue;
          const signal = isHandled ? 'a handled SIGTERM' : 'SIGTERM';
          yield shutdown(
            `${api}: ${length}, ${signal}, ${setting}`,
            enter,
            workMs,
            options,
            isHandled,
          );
        }
}

function shutdown(
  name: string,
  enter: EntryPoint,
  workMs: number,
  options: ConnectOptions,
  isHandled: boolean,
): Program {
  return overHttp(name, async ({ build, trace, server, time, connect }) => {
    const { untilAborted } = build.library;
    const rival = await connect('rival');
    const self = await connect('self', { ...options, releaseOnSignals: true });
    server.degrade(LATENCY_MS, FAULTS.healthy);

    const started: PromiseWithResolvers<void> = Promise.withResolvers();
    const running = enter(self, async ({ signal }) => {
      started.resolve();
      await Promise.race([sleep(workMs), untilAborted(signal)]);
      signal.throwIfAborted();
      trace.note('self finishes its work');
    });
    await time.settled(Promise.race([started.promise, running]));
    void enter(rival, ({ signal }) => untilAborted(signal));
    await time.advance(SIGNAL_AFTER_MS);

    using _ = interceptSigterm(isHandled, () => trace.note('self terminates'));
    process.emit('SIGTERM', 'SIGTERM');
    await time.advance(REMAINING_MS);
  });
}

/** A client ends its process by sending the signal again, which would end the worker of the comparison. */
function interceptSigterm(isHandled: boolean, onKill: () => void): Disposable {
  const kill = process.kill.bind(process);
  const handler = (): void => undefined;
  process.kill = () => {
    onKill();
    return true;
  };
  if (isHandled) process.on('SIGTERM', handler);
  return {
    [Symbol.dispose]() {
      process.kill = kill;
      process.off('SIGTERM', handler);
    },
  };
}
