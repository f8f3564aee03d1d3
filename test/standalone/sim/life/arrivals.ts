import type { Dice } from '../world/dice.ts';
import type { VirtualProcess } from '../world/process.ts';
import type { World } from '../world/world.ts';
import { OnCall } from './on-call.ts';
import { Notebook, superviseEnd } from './supervisor.ts';

export interface ArrivalOptions {
  /** Seconds: each process has one of them as its ttl. */
  readonly ttls: readonly number[];
  /** How often the parent of a process is a supervisor; never if undefined. */
  readonly supervised?: number;
  /** How often people help where it is none. */
  readonly mended?: number;
  /** Whether clocks are fast or slow by 0.1 to 10 %, and off by minutes. */
  readonly isSkewed?: boolean;
  /** The milliseconds after which a session that nobody needs ends; a minute if undefined. */
  readonly restAfter?: number | undefined;
}

/** Processes that come one after the other, each connected to one of the API servers. */
export class Arrivals {
  readonly #world: World;
  readonly #dice: Dice;
  readonly #options: ArrivalOptions;
  readonly #notebooks = new Map<VirtualProcess, Notebook>();
  #count = 0;

  constructor(world: World, dice: Dice, options: ArrivalOptions) {
    this.#world = world;
    this.#dice = dice;
    this.#options = options;
  }

  next(changes: Partial<ArrivalOptions> = {}): VirtualProcess {
    const dice = this.#dice;
    const { ttls, supervised, isSkewed, restAfter } = { ...this.#options, ...changes };
    this.#count += 1;
    const announcer =
      supervised !== undefined && dice.chance(supervised) ? new Notebook() : undefined;
    const process = this.#world.process(`p${String(this.#count)}`, {
      ttl: dice.pick(ttls) ?? 5,
      restAfter,
      ...(announcer ? { announcer } : {}),
      ...(isSkewed ? this.#clocks() : {}),
    });
    if (announcer) this.#notebooks.set(process, announcer);
    const server = dice.pick(this.#world.controlPlane.servers);
    if (server) process.requests.network.server = server;
    return process;
  }

  /** What its parent does when it has died, or people do. */
  help(victim: VirtualProcess): void {
    const notebook = this.#notebooks.get(victim);
    const help = notebook
      ? superviseEnd(this.#world, victim.name, notebook)
      : this.#dice.chance(this.#options.mended ?? 0)
        ? new OnCall(this.#world).mend(victim)
        : undefined;
    help?.catch((error: unknown) => this.#world.fail(error));
  }

  #clocks(): { rate: number; skew: number } {
    const dice = this.#dice;
    const drift = dice.pick([0, 0.001, 0.01, 0.1]) ?? 0;
    if (drift > 0) this.#world.count(`clock off by ${String(drift * 100)} %`);
    return {
      rate: dice.chance(0.5) ? 1 + drift : 1 - drift,
      skew: dice.between(-300_000, 300_000),
    };
  }
}

/**
 * Rolling updates, until the returned function is called: a new member enters, and then the oldest one is stopped, and
 * closes.
 *
 * @param pause - the least and the most between two of them: milliseconds
 */
export function rollOut(
  world: World,
  dice: Dice,
  pause: readonly [number, number],
  members: Map<VirtualProcess, { readonly stop: AbortController }>,
  enter: () => void,
): () => void {
  let goesOn = true;
  const next = (): void => {
    world.time.schedule(dice.between(...pause), () => {
      if (!goesOn) return;
      const oldest = [...members.keys()].find(({ host }) => host.state === 'running');
      enter();
      world.time.schedule(dice.mostlyShort(5_000), () => {
        const member = oldest && members.get(oldest);
        if (!member) return;
        world.note(oldest.name, 'is told to end');
        members.delete(oldest);
        member.stop.abort();
        void oldest.close();
      });
      next();
    });
  };
  next();
  return () => void (goesOn = false);
}
