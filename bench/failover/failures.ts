import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LocalNode } from '../../harness/node/node.ts';
import { ContendedLock } from '../../harness/pods/holders/contended-lock.ts';
import {
  taintOutOfService,
  type TwoNodes,
  untilUnreachable,
} from '../../harness/pods/two-nodes.ts';
import type { Row } from './rows.ts';

const SIGNAL_FAILURES = ['process', 'sigterm', 'container'] as const;
type SignalFailure = (typeof SIGNAL_FAILURES)[number];

/** Lets new Pods join their queues and become idle. */
const SETTLE_MS = 1_000;
/** The time between two kills, which keeps fast failovers from competing for the CPU. */
const GAP_MS = 700;
/** Varies the time of a kill relative to the holder's renewals and the kubelet's polls. */
const JITTER_MS = 500;

export interface Sample {
  readonly holder: string;
  readonly failure: SignalFailure | 'node' | 'outage';
  /** The time until the successor worked. Infinite if it was still waiting at the end of the run. */
  readonly ms: number;
}

interface Held {
  readonly lock: ContendedLock;
  readonly holder: string;
}

interface Pair extends Held {
  readonly waiter: string;
}

/** Ends the holder of each row in each way. Its successor runs on the other node, and is the next one to be ended. */
export async function* signalFailures(
  cluster: TwoNodes,
  rows: readonly Row[],
  samples: number,
  failures: readonly SignalFailure[] = SIGNAL_FAILURES,
): AsyncGenerator<Sample> {
  let { leading: from, standby: to } = await cluster.nodes();
  let held = await Promise.all(rows.map((row) => hold(cluster, row, from)));
  for (const failure of Array.from({ length: samples }, () => failures).flat()) {
    const pairs = await addWaiters(held, to);
    const failovers: Promise<Sample>[] = [];
    for (const pair of pairs) {
      // A Pod lock belongs to the Pod, and is kept while its container runs.
      const isKept = failure === 'process' && pair.lock.kind.uses === 'pod-lock';
      const applied = isKept ? 'container' : failure;
      failovers.push(failover(pair, applied, await signal(pair, applied)));
      await sleep(GAP_MS + JITTER_MS * Math.random());
    }
    yield* await Promise.all(failovers);
    await deleteHolders(held);
    held = pairs.map(({ lock, waiter }) => ({ lock, holder: waiter }));
    [from, to] = [to, from];
  }
  await deleteHolders(held);
}

/** Powers off a node with `samples` holders of each row. The time of a Pod lock counts from the out-of-service taint. */
export async function* nodeLoss(
  cluster: TwoNodes,
  rows: readonly Row[],
  samples: number,
): AsyncGenerator<Sample> {
  const { leading, standby } = await cluster.nodes();
  const pairs: Pair[] = [];
  for (let sample = 0; sample < samples; sample += 1) {
    const held = await Promise.all(rows.map((row) => hold(cluster, row, standby)));
    pairs.push(...(await addWaiters(held, leading)));
  }
  const lostAt = Date.now();
  await standby.powerOff();
  await untilUnreachable(cluster.world, standby);
  const taintedAt = Date.now();
  await taintOutOfService(cluster.world, standby);
  for (const pair of pairs) {
    const { lock, waiter } = pair;
    if (lock.kind.uses === 'pod-lock') yield await failover(pair, 'node', taintedAt);
    else if ((await lock.holds(waiter)).length > 0) yield await failover(pair, 'node', lostAt);
    else yield { holder: lock.kind.name, failure: 'node', ms: Infinity };
  }
}

/** Kills the container of each row's holder while the API server is stopped. The time counts from its start. */
export async function* killsInOutage(
  cluster: TwoNodes,
  rows: readonly Row[],
  outageMs: number,
): AsyncGenerator<Sample> {
  const { leading, standby } = await cluster.nodes();
  const held = await Promise.all(rows.map((row) => hold(cluster, row, standby)));
  const pairs = await addWaiters(held, leading);
  const targets = await Promise.all(pairs.map(({ lock, holder }) => lock.hostProcess(holder)));
  await cluster.apiServer.end();
  for (const target of targets) process.kill(target, 'SIGKILL');
  await sleep(outageMs);
  const startedAt = Date.now();
  await cluster.apiServer.start();
  yield* await Promise.all(pairs.map((pair) => failover(pair, 'outage', startedAt)));
}

async function hold(
  { directory }: TwoNodes,
  { world, kind, optsIn }: Row,
  node: LocalNode,
): Promise<Held> {
  const lock = await ContendedLock.create(world, kind, directory);
  const holder = await lock.addHolder(node);
  if (optsIn) await world.kubectl('label', 'lease', lock.name, 'leasehold.dev/reclaim=enabled');
  return { lock, holder };
}

async function addWaiters(held: readonly Held[], node: LocalNode): Promise<Pair[]> {
  const pairs = await Promise.all(
    held.map(async (one) => ({ ...one, waiter: await one.lock.addWaiter(node) })),
  );
  await sleep(SETTLE_MS);
  return pairs;
}

async function deleteHolders(held: readonly Held[]): Promise<void> {
  await Promise.all(held.map(({ lock, holder }) => lock.world.deletePod(holder)));
}

/** Sends the signal from the host, and returns when it was sent. */
async function signal({ lock, holder }: Held, failure: SignalFailure): Promise<number> {
  let target = await lock.hostProcess(holder);
  if (failure === 'process') {
    // A program that reports no PID is the only child of PID 1.
    const { pid } = await lock.untilHolds(holder);
    target = pid === 0 ? childOf(target) : await lock.hostProcess(holder, pid);
  }
  const sentAt = Date.now();
  process.kill(target, failure === 'sigterm' ? 'SIGTERM' : 'SIGKILL');
  return sentAt;
}

function childOf(pid: number): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
}

async function failover(
  { lock, holder, waiter }: Pair,
  failure: Sample['failure'],
  failedAt: number,
): Promise<Sample> {
  const { at } = await lock.untilHolds(waiter);
  if (at < failedAt) throw new Error(`${waiter} had the lock before ${holder} failed`);
  if ((await lock.holds(holder)).some((line) => line.at > at))
    throw new Error(`${holder} and ${waiter} overlapped`);
  return { holder: lock.kind.name, failure, ms: at - failedAt };
}
