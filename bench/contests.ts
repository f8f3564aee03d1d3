import { setTimeout as sleep } from 'node:timers/promises';
import type { Player, Span } from './player.ts';
import type { Figure } from './report.ts';
import { median, quantile } from '../harness/util/statistics.ts';
import { alternatingOrder, type Contestant, type Rival, type Teams } from './teams.ts';

type Players = readonly [Player, Player, Player];

/**
 * A benchmark scenario. It runs one round with three processes of one system, and returns the measured durations in
 * milliseconds.
 */
type Contest = (players: Players) => Promise<number[]>;

/** Maps each name to a scenario, and to the third-party systems that can run the same scenario. */
export type Contests = Readonly<
  Record<string, readonly [about: string, contest: Contest, ...peers: Rival[]]>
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
export function cycle(primitive: string): Contest {
  return async ([player]) => {
    const times: number[] = [];
    while (times.length < cyclesInATurn) {
      const taken = await acquire(player, primitive);
      const given = await release(player, primitive);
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
export function handover(held: string, options: Handover = {}): Contest {
  const { holders = 1, waiters = 1, wanted = held } = options;
  return async (players) => {
    const others = players.slice(1, holders);
    const waiting = players.slice(holders, holders + waiters);
    for (const player of [players[0], ...others]) await acquire(player, held);
    const arrivals = waiting.map((player) => acquire(player, wanted));
    await sleep(waitMilliseconds());
    const [start] = await release(players[0], held);
    const took = lastEnd(await Promise.all(arrivals)) - start;
    for (const player of others) await release(player, held);
    for (const player of waiting) await release(player, wanted);
    return [took];
  };
}

/** Measures the time from the last arrival at a barrier until all parties continue. */
export async function barrierLatency([last, ...others]: Players): Promise<number[]> {
  const earlier = others.map((player) => acquire(player, 'barrier'));
  await sleep(waitMilliseconds());
  const arrival = await acquire(last, 'barrier');
  const took = lastEnd([arrival, ...(await Promise.all(earlier))]) - arrival[0];
  await Promise.all([last, ...others].map((player) => release(player, 'barrier')));
  return [took];
}

/** Measures the mean time per increment while `processes` processes increment one counter concurrently. */
export function concurrentIncrements(processes: number): Contest {
  return async (players) => {
    const adders = players.slice(0, processes);
    const spans = await Promise.all(
      adders.map((player) => player.call('acquire', ['counter', addsInATurn])),
    );
    const start = Math.min(...spans.map(([began]) => began));
    return [(lastEnd(spans) - start) / (processes * addsInATurn)];
  };
}

/**
 * Runs the scenarios with three processes per system. Compares the median time of leasehold with the median time of
 * each third-party system.
 */
export async function compare(contests: Contests, teams: Teams): Promise<Figure[]> {
  const samples: { name: string; contestant: Contestant; times: number[] }[] = [];
  for (let turn = 0; turn < turns; turn += 1) {
    for (const [name, [, contest, ...peers]] of Object.entries(contests)) {
      for (const contestant of alternatingOrder(['leasehold', ...peers] as const, turn)) {
        const times = await contest(teams.get(contestant) as unknown as Players);
        if (turn >= warmUpTurns) samples.push({ name, contestant, times });
      }
    }
  }
  const timesOf = (name: string, contestant: Contestant): number[] =>
    samples
      .filter((one) => one.name === name && one.contestant === contestant)
      .flatMap(({ times }) => times);
  return Object.entries(contests).flatMap(([name, [about, , ...peers]]) =>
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

function acquire(player: Player, primitive: string): Promise<Span> {
  return player.call('acquire', [primitive, 1]);
}

function release(player: Player, primitive: string): Promise<Span> {
  return player.call('release', [primitive, 1]);
}

function lastEnd(spans: readonly Span[]): number {
  return Math.max(...spans.map(([, end]) => end));
}
