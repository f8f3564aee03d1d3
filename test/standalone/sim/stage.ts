import type { Dice } from './world/dice.ts';
import type { VirtualProcess } from './world/process.ts';
import type { World } from './world/world.ts';
import { Calm } from './calm.ts';
import { troubled, type TroubleOptions } from './faults/trouble.ts';
import { Violation } from './invariants/violation.ts';
import { Arrivals, type ArrivalOptions } from './life/arrivals.ts';
import { standForElection } from './life/candidate.ts';
import { lockHabits, workOnLocks } from './life/lock-worker.ts';
import { goHome, within } from './scenarios/ending.ts';

/** Who takes part, and what goes wrong. */
export interface Play extends Omit<TroubleOptions, 'crashed'>, Omit<ArrivalOptions, 'ttls'> {
  readonly locks: readonly string[];
  readonly elections: readonly string[];
  /** How many processes there are at any time. */
  readonly processes: number;
  /** How often a lock is only read. */
  readonly reads?: number;
  /** How many permits there are, if the locks are semaphores. */
  readonly permits?: number;
  /** How often those who take a lock say for how long they hold it at most. */
  readonly limits?: number;
  /** Milliseconds of trouble, and of work without any, in each of the rounds. */
  readonly rounds: readonly { readonly trouble: number; readonly calm: number }[];
  /** The longest that a lock may be held by nobody, when nothing fails and somebody waits. */
  readonly mostIdle: number;
}

/** Seconds; in one world there are all of them. */
const TTLS = [3, 5, 8];
/** Nothing fails any more: all who wait are served within this time. */
const PEACE_MS = 240_000;
/** What was under way when everybody closed has ended, or was given up. */
const AFTERMATH_MS = 60_000;
/** Nothing fails: whose lock was taken by hand knows it, after 3 of the longest ttl and by any clock. */
const MOST_UNAWARE_MS = 3 * 8_000 + 3_000;

/** Processes that work while everything fails, then while nothing does, and go home in the end. */
export class Stage {
  readonly #world: World;
  readonly #dice: Dice;
  readonly #play: Play;
  readonly #arrivals: Arrivals;
  readonly #cast = new Map<VirtualProcess, Promise<void>[]>();
  #working = true;

  constructor(world: World, dice: Dice, play: Play) {
    this.#world = world;
    this.#dice = dice;
    this.#play = play;
    const isSkewed = dice.chance(0.6);
    this.#arrivals = new Arrivals(world, dice, { ...play, ttls: TTLS, isSkewed });
  }

  async run(): Promise<void> {
    const world = this.#world;
    for (const server of world.controlPlane.servers) {
      if (this.#dice.chance(0.3)) server.skew = this.#dice.between(-300_000, 300_000);
    }
    for (let index = 0; index < this.#play.processes; index += 1) this.#enter();
    // Whoever waits is served, and whoever was robbed knows it.
    const calm = new Calm(world, (now, since) => {
      world.progress.look(now, since, this.#play.mostIdle);
      world.invariants.look(now, since, MOST_UNAWARE_MS);
    });
    const crashed = (victim: VirtualProcess): void => this.#replace(victim);
    for (const round of this.#play.rounds) {
      await troubled(world, this.#dice, { ...this.#play, crashed }, round.trouble);
      calm.since = world.time.now;
      await world.time.advance(round.calm);
      calm.since = undefined;
    }
    world.mend();
    calm.since = world.time.now;
    this.#working = false;
    const waiting = Promise.allSettled([...this.#cast.values()].flat());
    await within(world, PEACE_MS, 'everybody who waits is served', waiting);
    await goHome(world, this.#cast.keys(), PEACE_MS);
    await world.time.advance(AFTERMATH_MS);
    for (const { name } of this.#cast.keys()) this.#leasesOf(name);
    await this.#last();
  }

  /** A process begins to live. */
  #enter(): void {
    const dice = this.#dice;
    const { locks, elections } = this.#play;
    const process = this.#arrivals.next();
    const actor = { world: this.#world, process, dice };
    const goesOn = (): boolean => this.#working;
    const life: Promise<void>[] = [];
    if (locks.length > 0) {
      const habits = lockHabits(dice, locks, this.#play);
      for (let worker = dice.below(4); worker >= 0; worker -= 1) {
        life.push(workOnLocks(actor, habits, goesOn));
      }
    }
    for (const election of elections) {
      life.push(standForElection(actor, election, goesOn));
    }
    for (const living of life) living.catch((error: unknown) => this.#world.fail(error));
    this.#cast.set(process, life);
  }

  #replace(victim: VirtualProcess): void {
    this.#cast.delete(victim);
    this.#arrivals.help(victim);
    this.#enter();
  }

  #leasesOf(name: string): void {
    const { store, registry } = this.#world;
    for (const lease of store.names().filter((left) => left.startsWith(`${name}-`))) {
      const { metadata, spec } = store.peek(lease) ?? {};
      // Blank where a request may still bring an entry back.
      if (spec?.holderIdentity === '') continue;
      // Made by a request that was given up: its process could not know.
      const began = registry.beganAt(metadata?.uid ?? '');
      if (began === undefined) continue;
      // Deleted long ago, and brought back with etcd.
      if (began < this.#world.restoredAt) continue;
      throw new Violation('left-behind', `the session ${lease}`);
    }
  }

  /** What the dead have left is recovered by whoever comes next, and then nothing is left. */
  async #last(): Promise<void> {
    const world = this.#world;
    const last = world.process('last', { ttl: 3 });
    for (const lock of this.#play.locks) {
      const taken = last.acquire(lock).then((held) => held.release());
      await within(world, PEACE_MS, `somebody gets ${lock} from the dead`, taken);
      if (world.store.peek(lock)) throw new Violation('left-behind', `the lock ${lock}`);
    }
  }
}
