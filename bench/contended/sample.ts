import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { RequestCounts } from '../../harness/cluster/metrics.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { jainIndex, monotonic, sum } from '../../harness/util/statistics.ts';
import { bytesReadBy } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { valueIn } from '../support/server-usage.ts';
import type { Testbed } from '../support/testbed.ts';
import type { Turn, Workload } from './workload.ts';

const minWarmUpMilliseconds = 3_000;
/**
 * All processes start at once, so their watches are unfiltered in the first rounds. The warm-up must cover these rounds
 * even on a slow machine, where they are several times slower than later ones.
 */
const warmUpMillisecondsPerProcess = 500;
export const windowMilliseconds = 8_000;

/** A handover is a turn that follows the turn of another process. */
const meanings = {
  rate: 'turns per second',
  kilobytes: 'KB from the API server per handover',
  cpu: 'CPU time of the API server per handover, in ms',
  writes: 'writes of the lock per handover',
  reads: 'GETs and new watches per handover',
  conflicts: 'conflicts per successful write',
  longestWait: 'the longest wait, in ms',
  jain: "Jain's fairness index",
};

export type Sample = Readonly<Record<keyof typeof meanings, number>>;

export function window(processes = 1): [from: number, until: number] {
  const from =
    monotonic() + Math.max(minWarmUpMilliseconds, processes * warmUpMillisecondsPerProcess);
  return [from, from + windowMilliseconds];
}

/** Lets the workers compete for a new lock, and measures the time after the warm-up. */
export async function sample(
  testbed: Testbed,
  workers: readonly Worker[],
  workload: Workload,
): Promise<Sample> {
  const [from, until] = window(workers.length);
  const run = { ...workload, lock: `busy-${randomUUID().slice(0, 8)}`, until };
  const [before, after, sessionWrites, all] = await Promise.all([
    usageAt(from, testbed, workers),
    usageAt(until, testbed, workers),
    countSessionWrites(testbed, from, until),
    Promise.all(workers.map((worker) => worker.call<Turn[]>('contend', run))),
  ]);
  const byProcess = all.map((own) => own.filter(({ at }) => at >= from && at < until));
  const turns = byProcess
    .flatMap((own, process) => own.map((turn) => ({ ...turn, process })))
    .sort((a, b) => a.at - b.at);
  const handovers = turns.filter(({ process }, i) => process !== turns[i - 1]?.process).length;
  const sent = after.requests.since(before.requests);
  const total = (verb: string, code: string): number =>
    sent.total({ resource: 'leases', verb, code });
  const updates = total('PUT', '200') + total('PATCH', '200');
  const writes = updates + total('POST', '201') + total('DELETE', '200') - sessionWrites;
  return {
    rate: (turns.length / windowMilliseconds) * 1_000,
    kilobytes: (after.bytes - before.bytes) / 1_000 / handovers,
    cpu: ((after.cpuSeconds - before.cpuSeconds) * 1_000) / handovers,
    writes: writes / handovers,
    reads: (total('GET', '200') + total('WATCH', '200')) / handovers,
    // A JSON patch that fails a test gets 422.
    conflicts: (total('PUT', '409') + total('PATCH', '422')) / writes,
    longestWait: Math.max(...turns.map(({ waitedMs }) => waitedMs)),
    jain: jainIndex(byProcess.map((own) => own.length)),
  };
}

export function meanOf(samples: readonly Sample[], key: keyof Sample): number {
  return sum(samples.map((one) => one[key])) / samples.length;
}

/** Returns the mean of each value over the samples of one scenario. */
export function figuresOf(suffix: string, about: string, samples: readonly Sample[]): Figure[] {
  return Object.entries(meanings).map(([key, meaning]) => ({
    name: key + suffix,
    value: meanOf(samples, key as keyof Sample),
    meaning: `${meaning}: ${about}`,
  }));
}

async function usageAt(moment: number, testbed: Testbed, workers: readonly Worker[]) {
  await sleep(moment - monotonic());
  const bytes = sum(workers.map(({ pid }) => bytesReadBy(pid)));
  const metrics = await testbed.cluster.metrics();
  const cpuSeconds = valueIn(metrics, 'process_cpu_seconds_total');
  return { bytes, cpuSeconds, requests: RequestCounts.parse(metrics) };
}

/** The metrics of the API server do not distinguish these writes from those of the lock. */
async function countSessionWrites(testbed: Testbed, from: number, until: number): Promise<number> {
  const leases = `/apis/coordination.k8s.io/v1/namespaces/${testbed.namespace}/leases`;
  const seconds = String(Math.ceil((until - monotonic()) / 1_000));
  const path = `${leases}?labelSelector=leasehold.dev/role%3Dsession&timeoutSeconds=${seconds}`;
  let count = 0;
  for await (const _ of await testbed.cluster.watch(path, new AbortController().signal)) {
    if (monotonic() >= from && monotonic() < until) count += 1;
  }
  return count;
}
