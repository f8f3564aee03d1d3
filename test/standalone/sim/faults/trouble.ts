import type { Dice } from '../world/dice.ts';
import type { VirtualProcess } from '../world/process.ts';
import type { World } from '../world/world.ts';
import type { Mishap } from './mishap.ts';
import { REQUEST_FAULTS, requestFault, type RequestFault } from './request-faults.ts';

export interface TroubleOptions {
  readonly mishaps: Readonly<Record<string, Mishap>>;
  /** The kinds of request faults to inject; all by default. */
  readonly requests?: readonly RequestFault[];
  /** Maximum duration of a pause, network cut or similar fault, in ms; 15 s by default. */
  readonly longest?: number;
  /** Called when a fault has crashed a process. */
  readonly crashed: (victim: VirtualProcess) => void;
}

const ALL_REQUEST_FAULTS = Object.keys(REQUEST_FAULTS) as RequestFault[];

/** Injects random faults for `during` ms, or until the function `during` has finished. */
export async function troubled(
  world: World,
  dice: Dice,
  options: TroubleOptions,
  during: number | (() => Promise<void>),
): Promise<void> {
  const trouble = new Trouble(world, dice, options);
  await (typeof during === 'number' ? world.time.advance(during) : during());
  trouble.end();
  world.mend();
}

/**
 * Injects faults until {@link FaultInjector.end}. Each seed omits some kinds and favors others, so that every kind is
 * frequent in some seed.
 */
class Trouble {
  readonly #world: World;
  readonly #dice: Dice;
  readonly #options: TroubleOptions;
  readonly #mishaps: readonly (Mishap & { readonly kind: string })[];
  readonly #undone = new Set<() => void>();
  readonly #pace: number;
  #active = true;

  constructor(world: World, dice: Dice, options: TroubleOptions) {
    this.#world = world;
    this.#dice = dice;
    this.#options = options;
    this.#mishaps = Object.entries(options.mishaps)
      .filter(() => dice.chance(0.8))
      .map(([kind, mishap]) => ({ ...mishap, kind, weight: mishap.weight * dice.between(0.3, 2) }));
    this.#pace = dice.between(400, 3_000);
    const requests = (options.requests ?? ALL_REQUEST_FAULTS).filter(() => dice.chance(0.8));
    const rate = dice.pick([0, 0.03, 0.08, 0.15]) ?? 0;
    this.#undone.add(world.inject(requestFault(requests, rate, dice)));
    const slow = dice.pick([0, 0.01, 0.05]) ?? 0;
    world.latency = () => (dice.chance(slow) ? 60 : 0.2 + dice.random() * 4);
    this.#hesitate(dice.pick([0, 0, 0.0005, 0.002]) ?? 0);
    this.#next();
  }

  /** Stops injecting faults and undoes the active ones. Requests in flight may still arrive late. */
  end(): void {
    this.#active = false;
    for (const undo of this.#undone) undo();
    this.#hesitate(0);
    this.#world.latency = () => 1;
  }

  get #longest(): number {
    return this.#options.longest ?? 15_000;
  }

  /** Makes processes stall at any `await` with this probability. */
  #hesitate(probability: number): void {
    const dice = this.#dice;
    const hesitation = (): number => {
      if (!dice.chance(probability)) return 0;
      this.#world.count('stopped at an await');
      return dice.mostlyShort(this.#longest);
    };
    this.#world.hesitation = probability === 0 ? undefined : hesitation;
  }

  #next(): void {
    if (!this.#active) return;
    const world = this.#world;
    const dice = this.#dice;
    const victim = dice.pick(world.processes.filter(({ host }) => host.state === 'running'));
    const mishap = dice.weighted(this.#mishaps);
    if (victim && mishap) {
      const whom = mishap.befall({
        world,
        dice,
        victim,
        duration: dice.random() ** 2 * this.#longest,
        crashed: this.#options.crashed,
        later: (delay, undo) => this.#later(delay, undo),
      });
      if (whom !== undefined) world.befall(mishap.kind, whom);
    }
    world.time.schedule(dice.random() * this.#pace, () => this.#next());
  }

  #later(delay: number, undo: () => void): void {
    const once = (): void => {
      if (this.#undone.delete(once)) undo();
    };
    this.#undone.add(once);
    this.#world.time.schedule(delay, once);
  }
}
