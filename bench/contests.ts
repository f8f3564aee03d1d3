import { setTimeout as sleep } from 'node:timers/promises';
import type { Player, Span } from './player.ts';
import type { Figure } from './report.ts';
import { median, quantile } from '../harness/util/statistics.ts';
import { inTurn, type Contestant, type Rival, type Teams } from './teams.ts';

type Players = readonly [Player, Player, Player];

/** What the processes of one contestant do in one turn, and how many milliseconds it took each time. */
type Contest = (players: Players) => Promise<number[]>;

/** Each beside those peers that have such a thing. */
export type Contests = Readonly<
  Record<string, readonly [about: string, contest: Contest, ...peers: Rival[]]>
>;

const turns = 60;
/** Not counted: the programs are compiled while they run. */
const warmUpTurns = 10;
const cyclesInATurn = 10;
const addsInATurn = 20;

/** Who asks has asked by then. It varies, or whoever polls would always be as late. */
const waitMilliseconds = (): number => 80 + Math.random() * 40;

/** Taken and given back, while nobody else wants it. */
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
  /** How many processes hold it; one of them gives it back. Default: 1. */
  readonly holders?: number;
  /** Default: 1. */
  readonly waiters?: number;
  /** What these wait for; default: the same. */
  readonly wanted?: string;
}

/** From the call of release in one process until all who wait for it go on. */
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

/** From the arrival of the last one at a barrier until all go on. */
export async function meeting([last, ...others]: Players): Promise<number[]> {
  const earlier = others.map((player) => acquire(player, 'barrier'));
  await sleep(waitMilliseconds());
  const arrival = await acquire(last, 'barrier');
  const took = lastEnd([arrival, ...(await Promise.all(earlier))]) - arrival[0];
  await Promise.all([last, ...others].map((player) => release(player, 'barrier')));
  return [took];
}

/** One add to a counter, while so many processes add without pause. */
export function adding(processes: number): Contest {
  return async (players) => {
    const adders = players.slice(0, processes);
    const spans = await Promise.all(
      adders.map((player) => player.call('acquire', ['counter', addsInATurn])),
    );
    const start = Math.min(...spans.map(([began]) => began));
    return [(lastEnd(spans) - start) / (processes * addsInATurn)];
  };
}

/** Lets teams of three take turns, and compares their median times with ours. */
export async function compare(contests: Contests, teams: Teams): Promise<Figure[]> {
  const samples: { name: string; who: Contestant; times: number[] }[] = [];
  for (let turn = 0; turn < turns; turn += 1) {
    for (const [name, [, contest, ...peers]] of Object.entries(contests)) {
      for (const who of inTurn(['leasehold', ...peers] as const, turn)) {
        const times = await contest(teams.get(who) as unknown as Players);
        if (turn >= warmUpTurns) samples.push({ name, who, times });
      }
    }
  }
  const timesOf = (name: string, who: Contestant): number[] =>
    samples.filter((one) => one.name === name && one.who === who).flatMap(({ times }) => times);
  return Object.entries(contests).flatMap(([name, [about, , ...peers]]) =>
    peers.map((peer) => {
      const [ours, theirs] = [timesOf(name, 'leasehold'), timesOf(name, peer)];
      const meaning = `${about}: ${told(ours)} over ${told(theirs)}`;
      return { name: `${name}/${peer}`, value: median(ours) / median(theirs), meaning };
    }),
  );
}

function told(times: readonly number[]): string {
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
