import type { Held } from '../../../../src/primitives/lock/held.ts';
import type { Leadership } from '../../../../src/primitives/election/term.ts';
import type { Claim } from '../invariants/claims.ts';
import type { Dice } from '../world/dice.ts';
import type { VirtualProcess } from '../world/process.ts';
import type { World } from '../world/world.ts';

/** How long a write may be on its way to what the lock protects. */
const LATEST_WRITE_MS = 20_000;

/** A process with what its life depends on. */
export interface Actor {
  readonly world: World;
  readonly process: VirtualProcess;
  readonly dice: Dice;
}

/** For the work of a process: by its own clock, and never if it dies. */
export function sleep(process: VirtualProcess, delay: number): Promise<void> {
  return new Promise((resolve) => void process.host.schedule(delay, resolve));
}

/**
 * Works for so long under a lock or a term, as an application does: looks whether it still holds, and
 * then writes to what it protects; the write may arrive at any later time. Of those whose lock was taken
 * by hand most work on until they learn of it, as a service does.
 */
export function work(actor: Actor, held: Held | Leadership, duration: number): Promise<void> {
  return until(actor, held, duration, () => write(actor, held));
}

/** The same, of one who changes nothing. */
export function read(actor: Actor, held: Held | Leadership, duration: number): Promise<void> {
  return until(actor, held, duration, () => use(actor, held));
}

async function until(
  { process, dice }: Actor,
  held: Held | Leadership,
  duration: number,
  step: () => void,
): Promise<void> {
  const { host } = process;
  const end = host.now() + duration;
  let stays: boolean | undefined;
  const claim = process.claimOf(held);
  const isRobbed = (): boolean => claim?.isStolen === true && !claim.isRevived;
  for (;;) {
    const left = end - host.now();
    if (!held.valid) return;
    step();
    if (left <= 0 && !(isRobbed() && (stays ??= dice.chance(0.7)))) return;
    const pause = dice.mostlyShort(2_000);
    await sleep(process, left > 0 ? Math.min(left, pause) : pause);
  }
}

function write(actor: Actor, held: Held | Leadership): void {
  const claim = use(actor, held);
  if (claim) send(actor, claim);
}

/** Writes to what the claim protects, which may arrive at any later time. */
export function send({ world, process, dice }: Actor, claim: Claim): void {
  const { invariants, time } = world;
  const order = invariants.orderOf(claim);
  // Between the look and the sending anything may happen.
  process.host.hesitate();
  const way = dice.chance(0.9) ? 1 : dice.mostlyShort(LATEST_WRITE_MS);
  time.schedule(process.host.reached - time.now + way, () => {
    if (invariants.isForgiven(claim)) return;
    world.check(() => world.resource(claim.name).write(claim.fence, order));
  });
}

function use({ world, process }: Actor, held: Held | Leadership): Claim | undefined {
  const claim = process.claimOf(held);
  if (claim) world.check(() => world.invariants.used(claim));
  return claim;
}
