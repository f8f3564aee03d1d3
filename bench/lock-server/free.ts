import type { Endpoint } from '../../src/lock-server/server/network.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import type { Testbed } from '../support/testbed.ts';
import { median, monotonic, quantile, sum } from '../../harness/util/statistics.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { startRedisTls } from './redis-tls.ts';
import { Servers } from './servers.ts';
import { startClient } from '../peers/peer-worker.ts';

const rounds = 24;
/** These rounds are not counted, because the JIT is still compiling. */
const warmUpRounds = 4;
const pairs = 1_500;
const crowdMilliseconds = 700;
const coresMilliseconds = 3_000;

interface Samples {
  readonly times: number[];
  readonly rates: number[];
}

/**
 * Measures uncontended locks, with one caller and with 100 concurrent callers. Compares three setups: one Redis, one
 * lock server, and two lock servers. Two lock servers are the recommended minimum. One server is also measured by `run()`.
 */
export async function free(testbed: Testbed): Promise<Figure[]> {
  await using single = await Servers.start(testbed, 'free', 1);
  await using pair = await Servers.start(testbed, 'free-pair', 2);
  const { server: redis, authority } = await startRedisTls();
  await using _ = redis;
  const ours = await single.worker('free-worker.ts');
  const byRun = await single.worker('free-worker.ts', { LEASEHOLD_BENCH_CALL: 'run' });
  const ofPair = await pair.worker('free-worker.ts');
  const theirs = startClient(redis, '../lock-server/redis-free-worker.ts', {
    PEER_AUTHORITY: authority,
  });
  const [plain, plainPair] = [await plainClient(testbed, 1), await plainClient(testbed, 2)];
  const systems = [ours, byRun, ofPair, theirs, plain, plainPair];
  const samples = new Map<Worker, Samples>(
    systems.map((worker) => [worker, { times: [], rates: [] }]),
  );
  for (let round = 0; round < rounds; round += 1) {
    for (const worker of round % 2 === 0 ? systems : systems.toReversed()) {
      const times = await worker.call<number[]>('oneByOne', pairs);
      const rate = await worker.call<number>('crowd', crowdMilliseconds);
      if (round < warmUpRounds) continue;
      samples.get(worker)?.times.push(...times);
      samples.get(worker)?.rates.push(rate);
    }
  }
  await theirs.stop();
  const cores = await coresInUse(ours, single);
  const of = (worker: Worker): Samples => samples.get(worker) ?? { times: [], rates: [] };
  const other = of(theirs);
  const timesOf = ({ times }: Samples): string =>
    `${median(times).toFixed(3)} ms (p99 ${quantile(times, 0.99).toFixed(2)})`;
  const figuresOf = (own: Samples, suffix: string, servers: string, atMost?: number): Figure[] => [
    {
      name: `free/redis${suffix}`,
      value: median(own.times) / median(other.times),
      atMost,
      meaning: `a free lock taken and released by one caller, ${servers}: ${timesOf(own)} over ${timesOf(other)}`,
    },
    {
      name: `callers100/redis${suffix}`,
      value: median(own.rates) / median(other.rates),
      meaning: `free locks per second with 100 callers in one process: ${median(own.rates).toFixed(0)} over ${median(other.rates).toFixed(0)}`,
    },
  ];
  return [
    ...figuresOf(of(ours), '', 'one server', 1.37),
    cores,
    ...figuresOf(of(byRun), '-run', 'one server, by run()'),
    ...figuresOf(of(ofPair), '-2', 'two servers', 1.52),
    ...figuresOf(of(plain), '-plain', 'baseline with only the messages, one server'),
    ...figuresOf(of(plainPair), '-plain-2', 'baseline with only the messages, two servers'),
  ];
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
