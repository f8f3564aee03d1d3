import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startCluster } from '../../harness/cluster/server.ts';
import { eventually } from '../../harness/process/program.ts';
import { median, quantile } from '../../harness/util/statistics.ts';
import { ELECTIONS_FIELD_SELECTOR } from '../../src/operator/controllers/elections/election-observer.ts';
import { ELECTION } from '../../src/operator/own-election.ts';
import { parseRecord } from '../../src/protocol/record.ts';
import { build } from '../support/build.ts';
import { nodeOptions } from '../operator/spawn.ts';
import { memoryOf, processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { AuditLog, type AuditedRequest } from './audit-log.ts';
import { Baseline } from './baseline.ts';
import { jobGaps } from './job-gaps.ts';
import { OperatedLock } from './operated-lock.ts';

const few = 10;
const many = 5_000;
const rounds = 150;
/** These rounds are not timed, because the JIT is still compiling. */
const warmUpRounds = 30;
const idleSeconds = 20;
/** `operator.resources.limits.memory` of the Helm chart. */
const chartLimitMiB = 256;
/** The operator keeps this many waiting Pods in a lock's record. */
const queuedPods = 8;

/**
 * Measures Pod locks with the built operator. Two operators run in separate namespaces, so that a long queue cannot
 * slow down the short queue that it is compared with. With `--node`, measures real Jobs instead.
 */
export async function measure(): Promise<Figure[]> {
  const options = { node: { type: 'boolean' } } as const;
  if (parseArgs({ args: process.argv.slice(3), options }).values.node) return jobGaps();
  build();
  await using cleanup = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-bench-'));
  cleanup.defer(() => rm(directory, { recursive: true }));
  const audit = await AuditLog.create(directory);
  const cluster = cleanup.use(await startCluster({ apiServerArguments: audit.apiServerArguments }));
  const baseline = await Baseline.start(cleanup, cluster);
  const short = cleanup.use(await OperatedLock.create(cluster, directory));
  const long = cleanup.use(await OperatedLock.create(cluster, directory));
  for (const lock of [short, long]) await startWithFullQueue(lock);

  // Both operators take part in the first comparison, so that they are equally warm in the second one.
  const firstAt = Date.now();
  const [bare = [], ...ours] = await interleave([
    async () => baseline.handOver(await short.lease()),
    () => handOver(short, few),
    () => handOver(long, few),
  ]);
  await long.pods.fill(many);
  for (const lock of [short, long]) await lock.untilSessionsAreDeleted();
  const writesWithFew = writesPerPod(few, await audit.requestsOf(short.user, firstAt));

  const secondAt = Date.now();
  const [withFew = [], withMany = []] = await interleave([
    () => handOver(short, few),
    () => handOver(long, many),
  ]);
  for (const lock of [short, long]) await lock.untilSessionsAreDeleted();
  const writesWithMany = writesPerPod(many, await audit.requestsOf(long.user, secondAt));

  const idle = await Promise.all([whileIdle(short, few, audit), whileIdle(long, many, audit)]);
  return [
    ratio('ratio', ours.flat(), bare, 'from the report of an end to the next ungating, over bare'),
    {
      ...ratio('longQueueRatio', withMany, withFew, `${many} gated Pods over ${few}`),
      atMost: 1.5,
    },
    writesWithFew,
    writesWithMany,
    ...idle.flat(),
    await memory(long),
  ];
}

async function startWithFullQueue(lock: OperatedLock): Promise<void> {
  await lock.startOperator();
  await lock.pods.fill(few);
  await eventually('a full queue', async () => {
    const lease = await lock.lease().catch(() => undefined);
    return lease !== undefined && parseRecord(lease).queue.length === queuedPods;
  });
}

async function handOver({ pods }: OperatedLock, waiting: number): Promise<number> {
  await pods.fill(waiting);
  return pods.handOver();
}

/** Runs each variant once per round, in rotating order. Returns the times of each variant. */
async function interleave(variants: readonly (() => Promise<number>)[]): Promise<number[][]> {
  const all = variants.map((run) => ({ run, times: [] as number[] }));
  for (let round = 0; round < rounds; round += 1) {
    const first = round % all.length;
    for (const { run, times } of [...all.slice(first), ...all.slice(0, first)]) {
      times.push(await run());
    }
  }
  return all.map(({ times }) => times.slice(warmUpRounds));
}

function ratio(name: string, times: number[], others: number[], what: string): Figure {
  const text = (all: number[]): string =>
    `${median(all).toFixed(2)} ms (p99 ${quantile(all, 0.99).toFixed(1)})`;
  const meaning = `${what}: ${text(times)} over ${text(others)}`;
  return { name, value: median(times) / median(others), meaning };
}

/**
 * The queue keeps its length. So in each round one Pod enters the record, one is ungated and one is released, and the
 * writes per round equal the writes per Pod.
 */
function writesPerPod(waiting: number, requests: readonly AuditedRequest[]): Figure {
  const ofLocks = requests.filter((request) => !isEvent(request) && !isRenewal(request));
  const writes = ofLocks.filter(({ verb }) => !['get', 'list', 'watch'].includes(verb));
  return {
    name: `writes${waiting}`,
    value: writes.length / rounds,
    // Create and delete the session, queue, hand over, ungate, and two dry runs of the ungating.
    atMost: 7,
    meaning: `writes per Pod while ${waiting} wait, without Events; with reads: ${breakdown(ofLocks, rounds)}`,
  };
}

async function whileIdle(lock: OperatedLock, waiting: number, audit: AuditLog): Promise<Figure[]> {
  const before = { at: Date.now(), cpu: processorTimeOf(lock.pid) };
  await sleep(idleSeconds * 1_000);
  const cpu = processorTimeOf(lock.pid) - before.cpu;
  const all = (await audit.requestsOf(lock.user, before.at)).filter(({ verb }) => verb !== 'watch');
  const requests = all.filter((request) => !isRenewal(request));
  const others = requests.filter((request) => !isEvent(request) && !isListOfElections(request));
  const renewals = all.length - requests.length;
  const when = `in ${idleSeconds} s while ${waiting} wait and nothing changes`;
  return [
    {
      name: `idleRequests${waiting}`,
      value: others.length,
      atMost: 0,
      meaning: `requests ${when}, besides watches, Events, the periodic list of elections and ${renewals} renewals of the operator's leader Lease: ${breakdown(others, 1)}`,
    },
    {
      name: `idleEvents${waiting}`,
      value: requests.filter(isEvent).length,
      meaning:
        'Events in that time. Each waiting Pod gets one at a limited rate, so a long queue needs minutes',
    },
    {
      name: `idlePercent${waiting}`,
      value: (100 * cpu) / (idleSeconds * 1_000),
      meaning: 'percent of one core in that time',
    },
  ];
}

/** Also restarts the operator, because the initial list of all Pods may need more memory than the watch. */
async function memory(lock: OperatedLock): Promise<Figure> {
  const running = memoryOf(lock.pid, 'VmHWM');
  await lock.startOperator();
  await handOver(lock, many);
  const restarted = memoryOf(lock.pid, 'VmHWM');
  return {
    name: 'peakMiB',
    value: Math.max(running, restarted),
    atMost: chartLimitMiB,
    meaning: `peak resident memory with ${many} gated Pods: ${running.toFixed(0)}, and ${restarted.toFixed(0)} after a restart; NODE_OPTIONS=${nodeOptions}`,
  };
}

function isEvent({ objectRef }: AuditedRequest): boolean {
  return objectRef?.resource === 'events';
}

function isRenewal({ verb, objectRef }: AuditedRequest): boolean {
  return objectRef?.name === ELECTION && (verb === 'update' || verb === 'patch');
}

/** Lists the number of requests by verb and resource, each divided by `divisor`. */
function breakdown(requests: readonly AuditedRequest[], divisor: number): string {
  const kinds = Map.groupBy(requests, (one) => `${one.verb} ${one.objectRef?.resource ?? ''}`);
  const counts = [...kinds].map(
    ([kind, { length }]) => `${Number((length / divisor).toFixed(2))} ${kind}`,
  );
  return counts.join(', ') || 'none';
}

function isListOfElections({ requestURI }: AuditedRequest): boolean {
  return decodeURIComponent(requestURI).includes(ELECTIONS_FIELD_SELECTOR);
}
