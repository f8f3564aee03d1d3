import { expect } from 'vitest';
import type { Line } from '../../harness/pods/pod-logs.ts';
import type { World } from '../../harness/pods/world.ts';

/** A TTL so long that a handover within a test cannot be caused by its expiry, even on a slow machine. */
export const LONG_TTL = { TTL: '120s' };

/** Starts two Pods, and waits until one holds the lock and the other waits for it. */
export async function holderAndWaiter(
  world: World,
  environment: Readonly<Record<string, string>> = {},
): Promise<{ readonly holder: Line; readonly waiter: string }> {
  await world.runPod('first', 'hold', environment);
  const [holder] = await world.logs.untilLogged('holds');
  await world.runPod('second', 'hold', environment);
  await world.logs.untilLogged('waiting');
  return { holder, waiter: 'second' };
}

/** Waits for the next holder of the lock after `holder`. */
export async function nextHolder(world: World, holder: Line): Promise<Line> {
  const [next] = await world.logs.until(
    'a next holder',
    ({ event, fence }) => event === 'holds' && BigInt(fence ?? 0) > BigInt(holder.fence ?? 0),
  );
  return next;
}

/** Checks that no client revoked an expired session, so no handover relied on the TTL. */
export function expectNoTtl(world: World): void {
  expect(world.logs.events('session-revoked')).toEqual([]);
}

/** A hold or a term: its fencing token, and the interval in which the holder relied on it. */
export type Turn = readonly [fence: string, from: number, until: number];

/**
 * Returns the interval of each lock hold or leadership term, from the start and end events that the test application
 * has logged.
 */
export function turnsIn({ logs }: World, beginning: string, end: string): Turn[] {
  const ends = new Map(logs.events(end).map(({ fence, at }) => [fence, at]));
  return logs
    .events(beginning)
    .map(({ fence = '', at }): Turn => [fence, at, ends.get(fence) ?? Infinity])
    .sort(([a], [b]) => (BigInt(a) < BigInt(b) ? -1 : 1));
}

/**
 * Checks that each hold or term ended before the next one began. The timestamps are comparable because all Pods use the
 * same node's clock.
 */
export function expectDisjoint(turns: readonly Turn[]): void {
  for (const [index, [fence, from]] of turns.slice(1).entries()) {
    const [before, , until] = turns[index] ?? ['', 0, Infinity];
    expect(fence).not.toBe(before);
    expect(from, `${fence} after ${before}`).toBeGreaterThanOrEqual(until);
  }
}
