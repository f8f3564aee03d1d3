import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { Sidecar } from '../sidecar/sidecar.ts';
import { build } from '../support/build.ts';
import { MAX_SLOWDOWN, newestRelease } from '../support/newest-release.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { Testbed } from '../support/testbed.ts';
import { IDLE_JOB } from './idle-job.ts';

const JOB_COUNTS = [1, 200];
const CALLS_PER_ROUND = 200;
const ROUNDS = 15;
/** These rounds are not counted, because the JIT still compiles. */
const WARM_UP_ROUNDS = 10;
const NOT_DUE = 423;

/** A process of one version that has jobs. */
interface Caller {
  readonly pid: number | undefined;
  /** Runs the latest tick of each job. */
  run(names: readonly string[]): Promise<void>;
  /** Calls each job, and fails if one is due. */
  poll(names: readonly string[]): Promise<void>;
}

interface Cost {
  readonly requests: number;
  readonly microseconds: number;
}

/** Measures a call of a job that finds nothing due, which is nearly every call of a program with a timer. */
export async function measure(): Promise<Figure[]> {
  build();
  const release = await newestRelease();
  const checkout = join(import.meta.dirname, '../..');
  await using testbed = await Testbed.open();
  await using own = await Sidecar.start(testbed);
  await using released = await Sidecar.start(testbed, join(release.directory, 'dist/cli/main.js'));
  const ways = {
    node: [await inNode(testbed, checkout), await inNode(testbed, release.directory)],
    sidecar: [inSidecar(own), inSidecar(released)],
  };
  const figures: Figure[] = [];
  for (const [way, callers] of Object.entries(ways)) {
    for (const count of JOB_COUNTS) {
      const name = `${way}.${count}`;
      const [now, before] = await costs(testbed, callers, name, count);
      if (now && before) figures.push(...figuresOf(name, now, before, release.version));
    }
  }
  return figures;
}

/** The callers take turns in short rounds, so that they run under the same load. Each has its own jobs. */
async function costs(
  testbed: Testbed,
  callers: readonly Caller[],
  prefix: string,
  count: number,
): Promise<Cost[]> {
  const rows = callers.map((caller, index) => {
    const nameOf = (call: number): string => `${prefix}-${index}-${call % count}`;
    const names = Array.from({ length: CALLS_PER_ROUND }, (_, call) => nameOf(call));
    return { caller, names, cost: { requests: 0 } };
  });
  for (const { caller, names } of rows) await caller.run(names.slice(0, count));
  for (let round = 0; round < WARM_UP_ROUNDS; round += 1)
    for (const { caller, names } of rows) await caller.poll(names);
  const calls = ROUNDS * CALLS_PER_ROUND;
  const cpuBefore = rows.map(({ caller }) => processorTimeOf(caller.pid));
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const { caller, names, cost } of rows) {
      const before = await leaseRequests(testbed);
      await caller.poll(names);
      cost.requests += ((await leaseRequests(testbed)) - before) / calls;
    }
  }
  return rows.map(({ caller, cost }, index) => {
    const milliseconds = processorTimeOf(caller.pid) - (cpuBefore[index] ?? 0);
    return { ...cost, microseconds: (milliseconds * 1_000) / calls };
  });
}

async function leaseRequests({ cluster }: Testbed): Promise<number> {
  return (await cluster.countRequests()).total({ resource: 'leases' });
}

function figuresOf(name: string, now: Cost, before: Cost, version: string): Figure[] {
  return [
    {
      name: `${name}.requests`,
      value: now.requests,
      // The renewals of all sessions are counted too.
      atMost: before.requests + 0.05,
      meaning: `requests for Leases per call; ${version} sends ${before.requests.toFixed(2)}`,
    },
    {
      name: `${name}.cpu/released`,
      value: now.microseconds / before.microseconds,
      atMost: MAX_SLOWDOWN,
      meaning: `CPU time per call: ${now.microseconds.toFixed(0)} µs, and ${before.microseconds.toFixed(0)} µs in ${version}`,
    },
  ];
}

async function inNode(testbed: Testbed, directory: string): Promise<Caller> {
  const worker = await testbed.worker('jobs/idle-worker.ts', { LEASEHOLD_BENCH_BUILD: directory });
  const expectRuns = async (names: readonly string[], expected: number): Promise<void> => {
    const runs = await worker.call<number>('call', names);
    if (runs !== expected) throw new Error(`${runs} runs instead of ${expected}`);
  };
  return {
    pid: worker.pid,
    run: (names) => expectRuns(names, names.length),
    poll: (names) => expectRuns(names, 0),
  };
}

function inSidecar(sidecar: Sidecar): Caller {
  const query = String(new URLSearchParams(IDLE_JOB));
  return {
    pid: sidecar.pid,
    async run(names) {
      for (const name of names) {
        const id = randomUUID();
        await sidecar.send('POST', `/jobs/${name}?${query}&id=${id}`);
        await sidecar.send('DELETE', `/jobs/${name}/${id}`);
      }
    },
    async poll(names) {
      for (const name of names)
        await sidecar.send('POST', `/jobs/${name}?${query}&id=${randomUUID()}`, NOT_DUE);
    },
  };
}
