import { setTimeout as sleep } from 'node:timers/promises';
import type { Driver, Span } from './driver.ts';
import type { Figure } from '../support/report.ts';
import { median, quantile } from '../../harness/util/statistics.ts';
import { alternatingOrder, type System, type PeerSystem, type DriversBySystem } from './systems.ts';

type Drivers = readonly [Driver, Driver, Driver];

/**
 * A benchmark scenario. It runs one round with three processes of one system, and returns the measured durations in
 * milliseconds.
 */
type Scenario = (drivers: Drivers) => Promise<number[]>;

/** Maps each name to a scenario, and to the third-party systems that can run the same scenario. */
export type Scenarios = Readonly<
  Record<string, readonly [about: string, scenario: Scenario, ...peers: PeerSystem[]]>
>;

const turns = 60;
/** The first rounds are not counted, because the JIT is still compiling. */
const warmUpTurns = 10;
const cyclesInATurn = 10;
const addsInATurn = 20;

/**
 * The pause before the holder releases, so that the waiters can send their requests. The pause is random, to avoid
 * synchronizing with a waiter's polling interval.
 */
const waitMilliseconds = (): number => 80 + Math.random() * 40;

/** Measures an uncontended acquire and release. */
export function cycle(primitive: string): Scenario {
  return async ([driver]) => {
    const times: number[] = [];
    while (times.length < cyclesInATurn) {
      const taken = await acquire(driver, primitive);
      const given = await release(driver, primitive);
      times.push(taken[1] - taken[0] + given[1] - given[0]);
    }
    return times;
  };
}

interface Handover {
  /** The number of processes that hold the lock or semaphore. Only one of them releases it. Default: 1. */
  readonly holders?: number;
  /** The number of processes that wait. Default: 1. */
  readonly waiters?: number;
  /** The primitive that the waiters request. Default: the same primitive as the holders have. */
  readonly wanted?: string;
}

/** Measures the time from when one process releases the primitive until all waiters continue. */
export function handover(held: string, options: Handover = {}): Scenario {
  const { holders = 1, waiters = 1, wanted = held } = options;
  return async (drivers) => {
    const others = drivers.slice(1, holders);
    const waiting = drivers.slice(holders, holders + waiters);
    for (const driver of [drivers[0], ...others]) await acquire(driver, held);
    const arrivals = waiting.map((driver) => acquire(driver, wanted));
    await sleep(waitMilliseconds());
    const [start] = await release(drivers[0], held);
    const took = lastEnd(await Promise.all(arrivals)) - start;
    for (const driver of others) await release(driver, held);
    for (const driver of waiting) await release(driver, wanted);
    return [took];
  };
}

/** Measures the time from the last arrival at a barrier until all parties continue. */
export async function barrierLatency([last, ...others]: Drivers): Promise<number[]> {
  const earlier = others.map((driver) => acquire(driver, 'barrier'));
  await sleep(waitMilliseconds());
  const arrival = await acquire(last, 'barrier');
  const took = lastEnd([arrival, ...(await Promise.all(earlier))]) - arrival[0];
  await Promise.all([last, ...others].map((driver) => release(driver, 'barrier')));
  return [took];
}

/** Measures the mean time per increment while `processes` processes increment one counter concurrently. */
export function concurrentIncrements(processes: number): Scenario {
  return async (drivers) => {
    const adders = drivers.slice(0, processes);
    const spans = await Promise.all(
      adders.map((driver) => driver.call('acquire', ['counter', addsInATurn])),
    );
    const start = Math.min(...spans.map(([began]) => began));
    return [(lastEnd(spans) - start) / (processes * addsInATurn)];
  };
}

/**
 * Runs the scenarios with three processes per system. Compares the median time of leasehold with the median time of
 * each third-party system.
 */
export async function compare(
  scenarios: Scenarios,
  driversBySystem: DriversBySystem,
): Promise<Figure[]> {
  const samples: { name: string; system: System; times: number[] }[] = [];
  for (let turn = 0; turn < turns; turn += 1) {
    for (const [name, [, scenario, ...peers]] of Object.entries(scenarios)) {
      for (const system of alternatingOrder(['leasehold', ...peers] as const, turn)) {
        const times = await scenario(driversBySystem.get(system) as unknown as Drivers);
        if (turn >= warmUpTurns) samples.push({ name, system, times });
      }
    }
  }
  const timesOf = (name: string, system: System): number[] =>
    samples
      .filter((one) => one.name === name && one.system === system)
      .flatMap(({ times }) => times);
  return Object.entries(scenarios).flatMap(([name, [about, , ...peers]]) =>
    peers.map((peer) => {
      const [ours, theirs] = [timesOf(name, 'leasehold'), timesOf(name, peer)];
      const meaning = `${about}: ${formatTimes(ours)} over ${formatTimes(theirs)}`;
      return { name: `${name}/${peer}`, value: median(ours) / median(theirs), meaning };
    }),
  );
}

function formatTimes(times: readonly number[]): string {
  return `${median(times).toFixed(2)} ms (p99 ${quantile(times, 0.99).toFixed(1)})`;
}

function acquire(driver: Driver, primitive: string): Promise<Span> {
  return driver.call('acquire', [primitive, 1]);
}

function release(driver: Driver, primitive: string): Promise<Span> {
  return driver.call('release', [primitive, 1]);
}

function lastEnd(spans: readonly Span[]): number {
  return Math.max(...spans.map(([, end]) => end));
}
