import { installOperator } from './operator.ts';
import type { Line } from './story.ts';
import type { World } from './world.ts';

/** The Deployment of the lock servers. */
export const SERVERS = 'leasehold-server-orders';

/** Runs lock servers with the operator, and three Pods that take hundreds of locks a second from them. */
export async function beginOrders(world: World, ...values: readonly string[]): Promise<void> {
  const servers = ['lockServers[0].name=orders', ...values].join();
  await installOperator(world, '--set', servers);
  await world.runDeployment('app', 'orders', 3);
  await world.story.untilTold('locks', 3);
}

/** The names of the Pods of the lock servers. */
export function serverPods(world: World): Promise<string[]> {
  return world.podsOf('leasehold.dev/server=orders');
}

/**
 * Waits until the application has been granted each free lock that it asked for until a second after this call: whatever part
 * of the locks is not served, somebody asks for one of them by then. So call it when whoever served them is dead.
 *
 * @param from - milliseconds since 1970: earlier waits do not count
 * @returns milliseconds of the longest wait
 */
export async function longestWait(world: World, from: number): Promise<number> {
  const { story } = world;
  const askedUntil = Date.now() + 1_000;
  const isGranted = ({ event, at, waitingMs = 0 }: Line): boolean =>
    event === 'locked' && at - waitingMs > askedUntil;
  for (const pod of await world.pods('app')) {
    await story.until(`the locks of ${pod}`, (line) => line.pod === pod && isGranted(line));
  }
  const told = story.told('locked').filter(({ at }) => at > from);
  return Math.max(...told.map(({ slowestMs = 0 }) => slowestMs));
}
