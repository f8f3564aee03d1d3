import type { Held } from '../../../../src/primitives/hold/held.ts';
import { sleep, type Actor } from './work.ts';

/** Takes one lock in a loop, and waits for it without a timeout. */
export async function contend(
  { world, process }: Actor,
  lock: string,
  holdMs: number,
  isRunning: () => boolean,
  options: { readonly signal?: AbortSignal } = {},
): Promise<void> {
  while (isRunning()) {
    const held = await process.acquire(lock, options);
    await sleep(process, holdMs);
    await held.release();
    world.operations += 1;
  }
}

/** Calls `extend()` at each step of some work, until the hold ends. */
export async function keepExtending(
  { process, dice }: Actor,
  held: Held,
  byMs: number,
): Promise<void> {
  while (held.valid) {
    held.extend(byMs);
    await sleep(process, dice.between(100, 500));
  }
}
