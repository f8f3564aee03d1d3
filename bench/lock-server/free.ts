import { setTimeout } from 'node:timers/promises';
import type { Endpoint } from '../../src/lock-server/server/network.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { median, monotonic, quantile, sum } from '../../harness/util/statistics.ts';
import type { Worker } from '../../harness/process/worker.ts';
import type { LockCall } from './calls.ts';
import { startRedisTls } from './redis-tls.ts';
import { Servers } from './servers.ts';
import { startClient } from '../peers/peer-worker.ts';

const rounds = 22;
/** These rounds are not counted, because the JIT is still compiling. */
const warmUpRounds = 6;
const pairs = 1_500;
const crowdMilliseconds = 700;
const coresMilliseconds = 3_000;
/** Long enough for V8 to collect the garbage of an idle process, which discards much of its optimized code. */
const idleMilliseconds = 30_000;
const bursts = 3;

/** One client process, and its samples. */
interface System {
  readonly worker: Worker;
  readonly times: number[];
  readonly rates: number[];
}

/** A client of Redis, once with each setting of ioredis. Which of them is faster depends on the machine and the load. */
interface Peer {
  readonly name: string;
  readonly plain: System;
  readonly pipelined: System;
}

/**
 * Measures uncontended locks, with one caller and with 100 concurrent callers. Compares one lock server, and the
 * recommended minimum of two, with two bare commands of Redis. Also compares `run()` with redlock's `using()`.
 */
export async function free(testbed: Testbed): Promise<Figure[]> {
  await using single = await Servers.start(testbed, 'free', 1);
  await using pair = await Servers.start(testbed, 'free-pair', 2);
  const { server: redis, authority } = await startRedisTls();
  await using _ = redis;
  const own = async (servers: Servers, call: LockCall): Promise<System> =>
    systemOf(await servers.worker('free-worker.ts', { LEASEHOLD_BENCH_CALL: call }));
  const peer = (name: string, call: 'bare' | 'using'): Peer => {
    const start = (pipelining: 'true' | 'false'): System =>
      systemOf(
        startClient(redis, '../lock-server/redis-free-worker.ts', {
          PEER_AUTHORITY: authority,
          PEER_CALL: call,
          PEER_PIPELINING: pipelining,
        }),
      );
    return { name, plain: start('false'), pipelined: start('true') };
  };
  const figures: Figure[] = [];

  const [ours, ofPair] = [await own(single, 'acquire'), await own(pair, 'acquire')];
  const bare = peer('redis', 'bare');
  await takeTurns([ours, ofPair], bare);
  figures.push(
    ...compare(ours, bare, '', 'one server', 1.37),
    ...compare(ofPair, bare, '-2', 'two servers', 1.52),
    await coresInUse(ours.worker, single),
  );
  await stop(bare);

  const byRun = await own(single, 'signal');
  const using = peer('redlock', 'using');
  await takeTurns([byRun], using);
  figures.push(
    ...compare(byRun, using, '', 'one server, by run() with its signal and by using()'),
    await afterIdle(byRun, using),
  );
  await stop(using);

  const baseline = systemOf(await plainClient(testbed, 1));
  const baselinePair = systemOf(await plainClient(testbed, 2));
  const again = peer('redis', 'bare');
  await takeTurns([baseline, baselinePair], again);
  figures.push(
    ...compare(baseline, again, '-plain', 'baseline with only the messages, one server'),
    ...compare(baselinePair, again, '-plain-2', 'baseline with only the messages, two servers'),
  );
  await stop(again);
  return figures;
}

async function stop({ plain, pipelined }: Peer): Promise<void> {
  await Promise.all([plain.worker.stop(), pipelined.worker.stop()]);
}

function systemOf(worker: Worker): System {
  return { worker, times: [], rates: [] };
}

/** Only a few systems may take turns. Among many, each would be idle for so long that it runs as in {@link afterIdle}. */
async function takeTurns(own: readonly System[], { plain, pipelined }: Peer): Promise<void> {
  const systems = [...own, plain, pipelined];
  for (let round = 0; round < rounds; round += 1) {
    for (const system of systems) {
      const times = await system.worker.call<number[]>('oneByOne', pairs);
      const rate = await system.worker.call<number>('crowd', crowdMilliseconds);
      if (round < warmUpRounds) continue;
      system.times.push(...times);
      system.rates.push(rate);
    }
  }
}

/** Each figure uses the setting of the peer that was faster for it. */
function compare(own: System, peer: Peer, suffix: string, how: string, atMost?: number): Figure[] {
  const { plain, pipelined } = peer;
  const quickest = median(plain.times) <= median(pipelined.times) ? plain : pipelined;
  const busiest = median(plain.rates) >= median(pipelined.rates) ? plain : pipelined;
  const settingOf = (system: System): string => (system === plain ? 'not pipelined' : 'pipelined');
  const timesOf = ({ times }: System): string =>
    `${median(times).toFixed(3)} ms (p99 ${quantile(times, 0.99).toFixed(2)})`;
  const rateOf = ({ rates }: System): string => median(rates).toFixed(0);
  return [
    {
      name: `free/${peer.name}${suffix}`,
      value: median(own.times) / median(quickest.times),
      atMost,
      meaning: `a free lock taken and released by one caller, ${how}: ${timesOf(own)} over ${timesOf(quickest)}, ${settingOf(quickest)}`,
    },
    {
      name: `callers100/${peer.name}${suffix}`,
      value: median(own.rates) / median(busiest.rates),
      meaning: `free locks per second with 100 callers in one process: ${rateOf(own)} over ${rateOf(busiest)}, ${settingOf(busiest)}`,
    },
  ];
}

/** Measures the first burst of processes that have been idle. Uses the faster setting of the peer. */
async function afterIdle(own: System, { name, plain, pipelined }: Peer): Promise<Figure> {
  const systems = [own, plain, pipelined].map(({ worker }) => systemOf(worker));
  for (let burst = 0; burst < bursts; burst += 1) {
    await setTimeout(idleMilliseconds);
    for (const { worker, rates } of systems)
      rates.push(await worker.call<number>('crowd', crowdMilliseconds));
  }
  const [ours = 0, ...others] = systems.map(({ rates }) => median(rates));
  const theirs = Math.max(...others);
  return {
    name: `afterIdle/${name}`,
    value: ours / theirs,
    meaning: `the same rate in the first ${crowdMilliseconds} ms after ${idleMilliseconds / 1_000} s without a lock: ${ours.toFixed(0)} over ${theirs.toFixed(0)}`,
  };
}

/** Shows whether client and server work at the same time. If they only wait for each other, they use one core together. */
async function coresInUse(client: Worker, servers: Servers): Promise<Figure> {
  const pids = [client.pid, ...servers.pids];
  const before = pids.map(processorTimeOf);
  const start = monotonic();
  await client.call('crowd', coresMilliseconds);
  const elapsed = monotonic() - start;
  const cores = pids.map((pid, index) => (processorTimeOf(pid) - (before[index] ?? 0)) / elapsed);
  return {
    name: 'callers100Cores',
    value: sum(cores),
    meaning: `cores that the client and one server use with 100 callers: ${cores.map((one) => one.toFixed(2)).join(' and ')}`,
  };
}

/** Starts a baseline client and servers that exchange lock messages but have no locking logic. */
async function plainClient(testbed: Testbed, servers: number): Promise<Worker> {
  const start = (): Promise<Worker> => testbed.worker('lock-server/plain-worker.ts');
  const client = await start();
  for (let count = 0; count < servers; count += 1) {
    await client.call('connect', await (await start()).call<Endpoint>('listen'));
  }
  return client;
}
