import { describe, expect, it } from 'vitest';
import { parseCrashDelay } from '../../../src/protocol/crash-delay.ts';
import { AnnouncementLog, runSupervisorCleanup } from '../sim/life/supervisor.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { acquire, served } from '../support/world/lock-servers.ts';

type Take = (process: VirtualProcess, ttl: number) => Promise<unknown>;

const lock: Take = (process) => process.lock('x').acquire();
const term: Take = (process, ttl) => process.election('x', { ttl: ttl * 1_000 }).acquire();

/** Returns the seconds from the crash of a supervised holder until its successor starts, rounded down. */
async function takeoverSeconds(take: Take, ttl: number, crashDelayMs?: number): Promise<number> {
  const { world, time } = served();
  const announcer = new AnnouncementLog();
  const holder = world.client('holder', { ttl, crashDelayMs, announcer });
  await time.settled(take(holder, ttl));
  const next = take(world.client('next'), ttl).then(() => time.now);
  await time.advance(5_000);
  const crashedAt = time.now;
  holder.crash();
  await time.settled(runSupervisorCleanup(world, holder.name, announcer));
  return Math.floor(((await time.settled(next)) - crashedAt) / 1_000);
}

describe.each([
  ['a lock', lock],
  ['a term', term],
  ['a lock of a lock server', (process: VirtualProcess) => acquire(process)],
])('after the crash of a supervised process, %s passes on', (_, take) => {
  it.each([15, 300])('after 3 s with a TTL of %i s', async (ttl) => {
    expect(await takeoverSeconds(take, ttl)).toBe(3);
  });

  it.each([0, 1])('after a crashDelay of %i s', async (seconds) => {
    expect(await takeoverSeconds(take, 15, seconds * 1_000)).toBe(seconds);
  });
});

it.each([
  ['a lock', lock],
  ['a term', term],
])('with a TTL of 10 s, %s passes on after 2 s', async (_, take) => {
  expect(await takeoverSeconds(take, 10)).toBe(2);
});

it.each([
  [7, undefined],
  [4, 0],
])('a lockDelay of 4 s gives %i s with a crashDelay of %s', async (seconds, crashDelayMs) => {
  const delayed: Take = (process) =>
    process.lock('x', { mode: 'exclusive', lockDelay: 4 }).acquire();
  expect(await takeoverSeconds(delayed, 60, crashDelayMs)).toBe(seconds);
});

it.each([
  ['4s', /give '0s' to '3s'/],
  [2, /numbers are milliseconds. For seconds, write '2s'/],
  [-1, /crashDelay is -1/],
])('crashDelay refuses %j', (value, message) => {
  expect(() => parseCrashDelay(value)).toThrow(message);
});
