/** Calls for free locks: on the sidecar or the lock server that its environment names, and otherwise on Leases. */
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from '../../harness/process/worker.ts';
import { crowd } from '../lock-server/pairs.ts';
import { processorTimeOf } from '../support/process-usage.ts';
import { libraryTarget } from './library-target.ts';
import { sidecarTarget } from './sidecar-target.ts';

/** Calls per second. */
export interface Rates {
  readonly offered: number;
  readonly succeeded: number;
  /** The CPU time of the measured process, per second. */
  readonly cpuMs: number;
}

export interface Holds {
  /** The kinds of holders that lost their lock or term. */
  readonly lost: readonly string[];
  /** The share of health checks that succeeded. Undefined if the target has none. */
  readonly probes: number | undefined;
}

interface Load {
  readonly perSecond: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

const timeoutMs = 2_000;
const probeEveryMs = 1_000;
/** A caller that is behind its schedule must still read responses. It then offers less than it should. */
const maxCallsPerTurn = 1_000;
/** Further calls to a sidecar fail unsent. Each needs a connection, and with more of them this process would stall. */
const maxConnections = 4_000;

const {
  LEASEHOLD_BENCH_SERVER: server,
  LEASEHOLD_BENCH_SIDECAR: sidecar,
  LEASEHOLD_BENCH_SIDECAR_PID: pid = process.pid,
} = process.env;
const target = sidecar === undefined ? await libraryTarget(server) : sidecarTarget(sidecar);
let names = 0;
let offered = 0;
let succeeded = 0;
let pending = 0;
let endHolds: (() => Promise<Holds>) | undefined;

function newName(): string {
  return `order-${process.pid}-${names++}`;
}

async function call(waitMs: number): Promise<void> {
  offered += 1;
  if (sidecar !== undefined && pending >= maxConnections) return;
  pending += 1;
  if (await target.call(newName(), waitMs)) succeeded += 1;
  pending -= 1;
}

async function ratesDuring(work: () => Promise<unknown>): Promise<Rates> {
  const [start, cpuBefore] = [performance.now(), processorTimeOf(Number(pid))];
  offered = succeeded = 0;
  await work();
  const seconds = (performance.now() - start) / 1_000;
  const cpuMs = (processorTimeOf(Number(pid)) - cpuBefore) / seconds;
  return { offered: offered / seconds, succeeded: succeeded / seconds, cpuMs };
}

/** Starts calls on schedule, however many are pending. */
async function offer(perSecond: number, durationMs: number): Promise<void> {
  const start = performance.now();
  for (let started = 0, passed = 0; passed < durationMs; passed = performance.now() - start) {
    const due = Math.min((passed / 1_000) * perSecond, started + maxCallsPerTurn);
    for (; started < due; started += 1) void call(timeoutMs);
    await sleep(1);
  }
}

/** Resolves when all calls have ended. */
async function rush({ perSecond, warmUpMs, measureMs }: Load): Promise<Rates> {
  await offer(perSecond, warmUpMs);
  const rates = await ratesDuring(() => offer(perSecond, measureMs));
  while (pending > 0) await sleep(50);
  return rates;
}

/** Lets each kind of holder hold, and starts the health checks. Returns a function that ends both. */
async function startHolds(): Promise<() => Promise<Holds>> {
  const holds = await Promise.all(
    Object.entries(target.holders).map(async ([kind, hold]) => ({
      kind,
      end: await hold(newName()),
    })),
  );
  const probes: Promise<boolean>[] = [];
  const probing = setInterval(() => target.probe && probes.push(target.probe()), probeEveryMs);
  return async () => {
    clearInterval(probing);
    const lost = await Promise.all(
      holds.map(async ({ kind, end }) => ((await end()) ? [] : [kind])),
    );
    const passed = (await Promise.all(probes)).filter(Boolean).length;
    return { lost: lost.flat(), probes: target.probe && passed / probes.length };
  };
}

serve({
  capacity: (durationMs: number) => ratesDuring(() => crowd(() => call(60_000), durationMs)),
  rush,
  startHolds: async () => void (endHolds = await startHolds()),
  endHolds: async () => endHolds?.(),
  stop: async () => target.close?.(),
});
