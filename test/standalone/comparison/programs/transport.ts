/** Programs whose clients come from `connect()`, with their real connection pools, as in the sweep. */
import { Agent } from 'node:http';
import { join } from 'node:path';
import type { ConnectOptions, Leasehold } from '../../../../src/index.ts';
import { systemClock } from '../../../../src/kube/system-clock.ts';
import { ApiHandler } from '../../../../src/testing/api-server/handler.ts';
import type { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import { FAULTS, ONSET_MS } from '../../sweep/faults.ts';
import { FaultyServer } from '../../sweep/server.ts';
import { installVirtualGlobals, sleep } from '../../sweep/virtual-globals.ts';
import type { Build } from '../build.ts';
import { noteEvent, type Program } from '../stage.ts';
import { Trace, withoutInspection } from '../trace.ts';

export const kubeconfig = join(import.meta.dirname, '../../sweep/kubeconfig.yaml');

interface Stage {
  readonly build: Build;
  readonly trace: Trace;
  readonly server: FaultyServer;
  readonly time: VirtualTime;
  readonly connect: (name: string, options?: ConnectOptions) => Promise<Leasehold>;
}

export function overHttp(name: string, play: (stage: Stage) => Promise<void>): Program {
  return {
    name,
    async run(build, seed) {
      const time = installVirtualGlobals(seed);
      // Jobs use the server's clock, so that clock must run.
      const handler = new ApiHandler({
        clock: systemClock(),
        random: Math.random,
        tokenKey: 'key',
      });
      const server = new FaultyServer(seed, handler);
      Object.assign(Agent.prototype, { createConnection: () => server.accept() });
      const trace = new Trace(() => time.now);
      const connect: Stage['connect'] = async (process, options) => {
        const client = await build.library.connect({
          kubeconfig,
          checkPermissions: false,
          onEvent: (event) => noteEvent(trace, process, event),
          ...options,
        });
        await time.settled(client.lock('warm-up').run(() => undefined));
        return trace.wrap(process, client);
      };
      await play({ build, trace, server, time, connect });
      trace.count('everybody sends requests', server.requests);
      return { ...trace.facts };
    },
  };
}

const work = withoutInspection(() => sleep(20));

const BATCH_CALLS: Record<string, (client: Leasehold, name: string) => Promise<unknown>> = {
  'no timeout': (client, name) => client.lock(name).run(work),
  'a timeout of 5 s': (client, name) => client.lock(name).run(work, { timeout: '5s' }),
  'a timeout of 10 s': (client, name) => client.lock(name).run(work, { timeout: '10s' }),
  tryAcquire: (client, name) =>
    client
      .lock(name)
      .tryAcquire()
      .then((held) => held?.release()),
  'lockAll and a timeout of 10 s': (client, name) =>
    client.lockAll([name, `${name}-b`]).run(work, { timeout: '10s' }),
};

/** 16 connections send the CREATEs of 40 calls a second, so the sizes lie on both sides of each timeout. */
const LATENCY_MS = 400;

export function* transport(isFull: boolean): Iterable<Program> {
  for (const size of isFull ? [50, 100, 150, 180, 250, 350, 1_000] : [50, 180])
    for (const [kind, call] of Object.entries(BATCH_CALLS)) {
      yield overHttp(
        `transport: a batch of ${size} calls with ${kind}`,
        async ({ server, time, connect }) => {
          const client = await connect('self');
          server.degrade(LATENCY_MS, FAULTS.healthy);
          const calls = Array.from({ length: size }, (_, index) => call(client, `order-${index}`));
          await time.settled(Promise.allSettled(calls));
          await time.settled(client.close());
        },
      );
    }
  for (const fault of ['silent-watches', 'failover', 'healthy'] as const)
    for (const count of isFull ? [1, 4, 10, 40, 100] : [1, 20]) {
      yield overHttp(
        `transport: ${count} awaited locks, ${fault}`,
        async ({ server, time, connect }) => {
          const [holder, waiter] = [await connect('holder'), await connect('waiter')];
          const names = Array.from({ length: count }, (_, index) => `tenant-${index}`);
          const holds = await time.settled(
            Promise.all(names.map((name) => holder.lock(name).acquire())),
          );
          server.degrade(5, FAULTS[fault]);
          const waits = names.map((name) => waiter.lock(name).run(work));
          await time.advance(2 * ONSET_MS);
          for (const held of holds) void held.release();
          await time.settled(Promise.allSettled(waits));
        },
      );
    }
}
