import { parseArgs } from 'node:util';
import type { Worker } from '../../harness/process/worker.ts';
import { sum } from '../../harness/util/statistics.ts';
import { turnMilliseconds } from '../primitives/driver.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { figuresOf, meanOf, sample, window, windowMilliseconds, type Sample } from './sample.ts';
import type { Workload } from './workload.ts';

const remoteRoundTripMilliseconds = 5;
const steady: Workload = {
  callers: 1,
  holdMs: [turnMilliseconds, turnMilliseconds],
  maxPauseMs: 0,
};

interface Scenario {
  readonly name: string;
  readonly about: string;
  readonly processes: number;
  readonly workload: Workload;
}

const scenarios: readonly Scenario[] = [
  ...[2, 8, 32, 64].map((processes) => ({
    name: String(processes),
    about: `${processes} processes`,
    processes,
    workload: steady,
  })),
  {
    name: 'callers',
    about: '32 processes with four callers each',
    processes: 32,
    workload: { ...steady, callers: 4 },
  },
  {
    name: 'pauses',
    about: '32 processes that pause for up to 500 ms',
    processes: 32,
    workload: { ...steady, maxPauseMs: 500 },
  },
  {
    name: 'uneven',
    about: '32 processes that hold for up to 40 ms',
    processes: 32,
    workload: { ...steady, holdMs: [0, 40] },
  },
];

/**
 * Measures one contended lock. Unless a scenario says otherwise, each process repeatedly acquires the lock and holds it
 * for 5 ms. With `--remote`, etcd syncs to disk and the API server is 5 ms away, as in a real cluster.
 */
export async function measure(): Promise<Figure[]> {
  const { values, positionals } = parseArgs({
    args: process.argv.slice(3),
    allowPositionals: true,
    options: { remote: { type: 'boolean', default: false } },
  });
  const results = choose(positionals).map((scenario) => ({
    ...scenario,
    samples: new Array<Sample>(),
    baselines: new Array<number>(),
  }));
  await using testbed = await (values.remote ? Testbed.openDurable() : Testbed.open());
  if (values.remote) await testbed.addLatency(remoteRoundTripMilliseconds);
  const workers = await startWorkers(testbed, Math.max(...results.map((one) => one.processes)));
  const writer = await testbed.worker('contended/baseline-worker.ts');
  const watcher = await testbed.worker('contended/baseline-worker.ts');
  // Warm-up run, not counted: at first all processes are busy with JIT compilation.
  await sample(testbed, workers, steady);
  // Run forwards and then backwards, so that changes in the machine's load affect all scenarios equally.
  for (const { processes, workload, samples, baselines } of [...results, ...results.toReversed()]) {
    samples.push(await sample(testbed, workers.slice(0, processes), workload));
    if (workload !== steady) continue;
    const lock = `least-${processes}-${baselines.length}`;
    await watcher.call('watch', [lock, processes]);
    const turns = await writer.call<number>('contend', [lock, processes, ...window()]);
    baselines.push((turns / windowMilliseconds) * 1_000);
  }
  const figures = results.flatMap(({ name, about, samples, baselines }) => {
    if (baselines.length === 0) return figuresOf(`/${name}`, about, samples);
    const least = sum(baselines) / baselines.length;
    const ratio = meanOf(samples, 'rate') / least;
    return [
      ...figuresOf(name, about, samples),
      { name: `least${name}`, value: least, meaning: `turns per second of the baseline: ${about}` },
      { name: `ratio${name}`, value: ratio, meaning: `rate over the baseline's: ${about}` },
    ];
  });
  return withLimits(figures);
}

function choose(names: readonly string[]): readonly Scenario[] {
  const known = scenarios.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new TypeError(`no scenario is called ${unknown}; there are ${known.join(', ')}`);
  }
  return scenarios.filter(({ name }) => names.length === 0 || names.includes(name));
}

async function startWorkers(testbed: Testbed, length: number): Promise<Worker[]> {
  const workers = await Promise.all(
    Array.from({ length }, () => testbed.worker('contended/library-worker.ts')),
  );
  await Promise.all(workers.map((worker) => worker.call('ready')));
  return workers;
}

function withLimits(figures: readonly Figure[]): Figure[] {
  const rate2 = figures.find(({ name }) => name === 'rate2')?.value;
  const limits: Record<string, number | undefined> = {
    rate8: rate2 && 0.48 * rate2,
    rate32: rate2 && 0.27 * rate2,
    jain32: 0.99,
  };
  return figures.map((figure) => ({ ...figure, atLeast: limits[figure.name] }));
}
