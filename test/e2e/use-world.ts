import { afterEach, beforeEach } from 'vitest';
import { World } from '../../harness/pods/world.ts';

/** Creates a fresh test environment (`World`) with its own namespace for each test of a file. */
export function useWorld(): () => World {
  let world: World | undefined;
  beforeEach(async () => {
    world = await World.create();
  });
  afterEach(async () => {
    await world?.end();
    world = undefined;
  });
  return () => {
    if (!world) throw new Error('the world is only available inside a test');
    return world;
  };
}

/** Gives a test its own namespace. `useWorld` does not support concurrent tests. */
export function inWorld(body: (world: World) => Promise<void>): () => Promise<void> {
  return async () => {
    const world = await World.create();
    try {
      await body(world);
    } finally {
      await world.end();
    }
  };
}
