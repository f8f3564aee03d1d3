import { describe, expect, it } from 'vitest';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import type { Held } from '../../../src/primitives/hold/held.ts';
import { MINUTE, rejection, sleep } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { World } from '../support/world/world.ts';

describe('a lock acquired with the time limit atMost', () => {
  it("expires on time, and goes to the next process 5 s later, even while the holder's work continues", async () => {
    const { world, time, a, b } = new World();
    let held: Held | undefined;
    const working = rejection(
      a.lock('x').run(
        (given) => {
          held = given;
          return sleep(world, MINUTE);
        },
        { atMost: '5s' },
      ),
    );
    await time.runUntil(() => held !== undefined, 1_000);
    const waiting = b.acquire('x');
    await time.advance(4_500);
    expect(held).toMatchObject({ valid: true });
    expect(held?.validFor).toBeLessThan(600);
    await time.advance(1_000);
    expect(held).toMatchObject({ valid: false });
    const next = await time.settled(waiting, 5_000);
    expect(next.fence).toBeGreaterThan(held?.fence ?? 0n);
    expect(held).toMatchObject({ valid: false, validFor: 0 });
    expect(isLeaseholdError(held?.signal.reason, 'EXPIRED')).toBe(true);
    expect(a.eventsOf('expired')).toMatchObject([{ lock: 'x', fence: held?.fence }]);
    expect(next.valid).toBe(true);
    expect(await time.settled(working, MINUTE)).toMatchObject({ code: 'EXPIRED' });
    expect(next.valid).toBe(true);
    await time.settled(next.release());
    expect(world.store.peek('x')).toBeUndefined();
  });

  it('is invalid once atMost has passed, even if a blocked event loop has delayed the expiry timer', async () => {
    const { time, a, held } = await locked({ atMost: 1_000 });
    const seen: boolean[] = [];
    a.host.schedule(900, () => {
      // Block the event loop.
      a.host.stall(500);
      seen.push(held.valid);
    });
    await time.advance(2_000);
    expect(seen).toEqual([false]);
  });

  it('goes to the next caller in the same process on expiry', async () => {
    const { time, a, held: first } = await locked({ atMost: 1_000 });
    const second = await time.settled(a.acquire('x'), 1_500);
    expect([first.valid, second.valid]).toEqual([false, true]);
    expect(second.fence).toBeGreaterThan(first.fence);
    await time.settled(first.release());
    expect(second.valid).toBe(true);
  });

  it('also expires for read locks, semaphores and lockAll', async () => {
    const { time, a, b } = new World();
    const ask = { mode: 'shared' } as const;
    const reading = await time.settled(a.acquire('x', { atMost: 2_000 }, ask));
    const permits = { mode: 'permit', weight: 2, of: 2 } as const;
    const taken = await time.settled(a.acquire('gpu', { atMost: 2_000 }, permits));
    await time.settled(b.acquire('x'), 3_000);
    await time.settled(b.acquire('gpu', {}, permits), 1_000);
    expect([reading.valid, taken.valid]).toEqual([false, false]);

    const both = await time.settled(a.locks.lockAll(['p', 'q']).acquire({ atMost: 1_000 }));
    const next = time.settled(b.locks.lockAll(['p', 'q']).acquire(), 1_500);
    expect((await next).valid).toBe(true);
    expect(both.valid).toBe(false);
    expect(isLeaseholdError(both.signal.reason, 'EXPIRED')).toBe(true);
  });

  it('keeps its expiry time after a downgrade', async () => {
    const { time, a, held: writing } = await locked({ atMost: 2_000 });
    await time.advance(1_000);
    const reading = await time.settled(a.downgrade('x', writing));
    expect(reading.valid).toBe(true);
    await time.advance(1_000);
    expect(reading.valid).toBe(false);
  });

  it('has its expiry time written to the Lease after being held for one second', async () => {
    const { world, time, a } = new World();
    await time.settled(a.acquire('x', { atMost: '10m', metadata: { why: 'a report' } }));
    await time.advance(1_500);
    const text = JSON.stringify(world.store.peek('x')?.metadata.annotations);
    expect(text).toMatch(/data=\{\\"until\\":\\"[-0-9T:.]+Z\\",\\"why\\":\\"a\\\\u0020report\\"\}/);
  });

  it('fails with INVALID_ARGUMENT if atMost is 0', async () => {
    const world = new World();
    const refused = rejection(world.process('a').acquire('x', { atMost: 0 }));
    expect(await refused).toMatchObject({ code: 'INVALID_ARGUMENT' });
  });
});
