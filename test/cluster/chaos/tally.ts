import type { Claim } from './claims.ts';
import { workerOf, type Entry } from './history.ts';
import { DefaultMap, type Change } from './rule.ts';
import type { Wait } from './waits.ts';
import { READ_WRITE_LOCK } from './wanted.ts';

export type Mode = 'lock' | 'write' | 'read' | 'downgraded' | 'permit' | 'term';

export interface ModeCounts {
  calls: number;
  holds: number;
  /** How often a process acquired the lock while another process also held the lock. Undefined for exclusive modes. */
  beside?: number;
}

/** Records that a process lost a lock that it held on a lock server. */
export interface Loss {
  readonly worker: string;
  readonly at: number;
  readonly reason: string;
}

/** Counts the calls by lock mode and by outcome. */
export class Tally {
  readonly modes: Record<Mode, ModeCounts> = {
    lock: alone(),
    write: alone(),
    read: shared(),
    downgraded: shared(),
    permit: shared(),
    term: alone(),
  };
  /** Number of calls that did not acquire the lock, by outcome, such as `TIMEOUT`. */
  readonly outcomes: Record<string, number> = {};
  readonly losses: Loss[] = [];
  /**
   * The number of times that a lock passed from one process to another. Two consecutive shared holders, such as two
   * readers, are not counted.
   */
  handoffs = 0;
  /** Number of sessions that ended because they were idle. */
  rests = 0;
  longestWait = 0;
  /**
   * The names of lost sessions, and of processes that are closing. Their `session-ended` events are not caused by
   * idleness, so `rests` (the number of sessions that ended while idle) does not count those events.
   */
  readonly #ending = new Set<unknown>();
  readonly #holders = new Map<string, Claim>();
  readonly #open = new DefaultMap<string, Set<Claim>>(() => new Set());

  see({ from, line }: Entry, { began, ended, wait }: Change): void {
    for (const claim of ended) this.#open.get(claim.lock)?.delete(claim);
    if (line.type === 'event' && line.event.type === 'lost' && line.event.server !== undefined) {
      const reason = String(line.event.reason);
      this.losses.push({ worker: workerOf(from.process), at: line.at, reason });
    }
    if (line.type === 'closing') this.#ending.add(from.process);
    if (line.type === 'event') {
      const { type, session } = line.event;
      if (type === 'session-lost') this.#ending.add(session);
      const isForced = this.#ending.has(session) || this.#ending.has(from.process);
      if (type === 'session-ended' && !isForced) this.rests += 1;
    }
    if (wait && line.type === 'wait') this.modes[modeOf(wait)].calls += 1;
    if (wait) this.longestWait = Math.max(this.longestWait, line.at - wait.at);
    if (began) this.#began(began, wait && modeOf(wait));
    if (line.type === 'unheld') add(this.outcomes, line.outcome);
  }

  #began(claim: Claim, mode: Mode = 'lock'): void {
    const { lock, process, from } = claim;
    const counts = this.modes[mode];
    counts.holds += 1;
    const last = this.#holders.get(lock);
    if (last && last.process !== process && !(last.beside && claim.beside)) this.handoffs += 1;
    this.#holders.set(lock, claim);
    const open = this.#open.of(lock);
    const isBeside = (other: Claim): boolean => other.process !== process && other.until > from;
    if (counts.beside !== undefined && [...open].some(isBeside)) counts.beside += 1;
    open.add(claim);
  }
}

function alone(): ModeCounts {
  return { calls: 0, holds: 0 };
}

function shared(): ModeCounts {
  return { ...alone(), beside: 0 };
}

function modeOf({ lock, how, beside }: Wait): Mode {
  if (how === 'campaign') return 'term';
  if (how === 'downgrade') return 'downgraded';
  if (beside) return beside.mode === 'shared' ? 'read' : 'permit';
  return lock === READ_WRITE_LOCK ? 'write' : 'lock';
}

export function countOf(names: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const name of names) add(counts, name);
  return counts;
}

function add(counts: Record<string, number>, name: string): void {
  counts[name] = (counts[name] ?? 0) + 1;
}
