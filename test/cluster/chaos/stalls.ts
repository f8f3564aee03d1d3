import { readFileSync } from 'node:fs';
import { platform } from 'node:os';
import { monotonic, type Fault } from './history.ts';

const TICK_MS = 100;
/** Later than that is no matter of a busy event loop. */
const LATE_MS = 200;
/** A second in which the host takes more than this share of the processors for others does not count. */
const MOST_STOLEN = 0.25;
const SECOND_MS = 1_000;
const STALL = 'machine-stall';
const SLOW = 'machine-slow';
/** The target of those that concern all; others are of one worker. */
const MACHINE = 'machine';
/** The shortest ttl is 2 s, and three renewals have to fit into it: a longer stall may cost somebody its session. */
const HARMFUL_MS = 500;

/** The processor time of a virtual machine since its start, in any unit. */
export interface ProcessorTime {
  readonly all: number;
  readonly stolen: number;
}

/**
 * Notices when the machine itself stands still, or has hardly any processor time: a timer comes late, and so does all that
 * is judged. Others add what they notice.
 */
export class StallWatch {
  readonly stalls: Fault[] = [];
  readonly #stopping = new AbortController();
  #second = { at: monotonic(), time: processorTime() };
  #dueAt = monotonic() + TICK_MS;
  readonly #timer = setInterval(() => this.tick(monotonic()), TICK_MS).unref();

  /** @param now - by the clock of the histories */
  tick(now: number): void {
    if (now - this.#dueAt >= LATE_MS) this.add(this.#dueAt, now);
    this.#dueAt = now + TICK_MS;
    if (now - this.#second.at >= SECOND_MS) this.look(now, processorTime());
  }

  /** @param time - now; undefined where it is not known */
  look(now: number, time: ProcessorTime | undefined): void {
    const { at, time: before } = this.#second;
    this.#second = { at: now, time };
    if (!time || !before) return;
    if (time.stolen - before.stolen <= MOST_STOLEN * (time.all - before.all)) return;
    this.stalls.push({ kind: SLOW, target: MACHINE, at, until: now });
  }

  /** @param target - the worker that it concerns, if it does not concern all */
  add(at: number, until: number, target = MACHINE): void {
    this.stalls.push({ kind: STALL, target, at, until });
  }

  get stopped(): AbortSignal {
    return this.#stopping.signal;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#stopping.abort();
  }
}

/**
 * Tells when this process could not run for a while, though it did not compute itself: others had the processors, or it was
 * frozen.
 */
export function tellStalls(tell: (at: number, until: number) => void): void {
  let dueAt = monotonic() + TICK_MS;
  let used = process.cpuUsage();
  const tick = (): void => {
    const now = monotonic();
    const { user, system } = process.cpuUsage(used);
    const isOwn = (user + system) / 1_000 > (now - dueAt) / 2;
    if (now - dueAt >= LATE_MS && !isOwn) tell(dueAt, now);
    dueAt = now + TICK_MS;
    used = process.cpuUsage();
  };
  setInterval(tick, TICK_MS).unref();
}

function processorTime(): ProcessorTime | undefined {
  if (platform() !== 'linux') return undefined;
  // user, nice, system, idle, iowait, irq, softirq, steal
  const times = readFileSync('/proc/stat', 'utf8')
    .split('\n', 1)[0]
    ?.split(/\s+/)
    .slice(1, 9)
    .map(Number);
  return { all: (times ?? []).reduce((sum, time) => sum + time, 0), stolen: times?.[7] ?? 0 };
}

export function isStall({ kind }: Fault): boolean {
  return kind === STALL || kind === SLOW;
}

/** Whether sessions may have ended by it, so that there was no calm. */
export function isHarmful(fault: Fault): boolean {
  return fault.kind === STALL && fault.until - fault.at >= HARMFUL_MS;
}

/** For how long somebody could not run between two moments: others may have waited for it. */
export function stalledWithin(faults: readonly Fault[], from: number, to: number): number {
  return timeOf(faults.filter(isStall), from, to);
}

/** When so much time will have passed in which everybody could run. */
export function dueAfter(faults: readonly Fault[], from: number, length: number): number {
  let due = from + length;
  for (let before = from; before < due;) {
    before = due;
    due = from + length + stalledWithin(faults, from, due);
  }
  return due;
}

/** For how long at least one of these faults was at work between two moments. */
export function timeOf(faults: readonly Fault[], from: number, to: number): number {
  let time = 0;
  let counted = from;
  for (const { at, until } of faults.toSorted((a, b) => a.at - b.at)) {
    const end = Math.min(to, until);
    time += Math.max(0, end - Math.max(counted, at));
    counted = Math.max(counted, end);
  }
  return time;
}
