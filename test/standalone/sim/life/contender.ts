import { sleep, type Actor } from './work.ts';

/** Takes one lock in a loop, and waits for it without a timeout. */
export async function contend(
  { world, process }: Actor,
  lock: string,
  holdMs: number,
  isRunning: () => boolean,
): Promise<void> {
  while (isRunning()) {
    const held = await process.acquire(lock);
    await sleep(process, holdMs);
    await held.release();
    world.operations += 1;
  }
}
