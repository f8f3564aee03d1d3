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
