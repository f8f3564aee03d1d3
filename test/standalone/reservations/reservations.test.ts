import { beforeEach, describe, expect, it } from 'vitest';
import {
  presentOwners,
  type PresentOwners,
} from '../../../src/admin/commands/reserve/present-owners.ts';
import type { ReserveRequest, ReserveResult } from '../../../src/admin/commands/reserve/reserve.ts';
import { RESERVED_ANNOTATION, type Lease } from '../../../src/protocol/lease.ts';
import { isEndless } from '../../../src/protocol/reservation.ts';
import { runReserve, runUnreserve } from '../sim/life/reservation-commands.ts';
import type { SentRequest } from '../sim/world/network.ts';
import {
  FAULTS,
  guardDenial,
  MINUTE,
  must,
  on,
  outcomeOf,
  rejection,
  sessionOf,
  TTL,
} from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

let world: World;

beforeEach(() => {
  world = new World();
});

function start(owner: string, request: Partial<ReserveRequest> = {}) {
  const process = world.process(owner, { isReservation: true });
  return { process, result: runReserve(process, 'x', { owner, ...request }) };
}

function reserve(owner: string, request?: Partial<ReserveRequest>): Promise<ReserveResult> {
  return world.time.settled(start(owner, request).result, 2 * MINUTE);
}

function unreserve(owner: string): Promise<string> {
  world.registry.markAdministrator('unreserve');
  return world.time.settled(runUnreserve(world.process('unreserve'), 'x', owner), MINUTE);
}

function tokenOf(result: ReserveResult): bigint {
  if (!('reservation' in result)) throw new Error(`the result is ${result.kind}`);
  return BigInt(result.reservation.fencingToken);
}

const isEndlessWrite = ({ verb, name, body }: SentRequest): boolean =>
  verb === 'replace' && name !== 'x' && isEndless(body as Lease);

/** The dry run has no token yet. */
const isConversion = (request: SentRequest): boolean =>
  isEndlessWrite(request) &&
  !(request.body as Lease).metadata.annotations?.[RESERVED_ANNOTATION]?.includes('"0"');

const delayConversion = (ms: number): void =>
  world.injectOnce(isConversion, { kind: 'slow', there: ms, back: 0 });

async function expectToLast(): Promise<void> {
  const waiting = outcomeOf(world.d.acquire('x', { timeout: 10 * TTL }));
  expect(await world.time.settled(waiting, 11 * TTL)).toBe('TIMEOUT');
}

describe('a reservation', () => {
  it('waits in the queue, outlives its process, and passes the lock on at its end', async () => {
    const before = await world.time.settled(world.a.acquire('x'));
    const { result } = start('alice');
    await world.time.advance(MINUTE);
    expect(world.queue('x')).toHaveLength(1);
    await world.time.settled(before.release());
    const token = tokenOf(await world.time.settled(result));
    expect(token).toBeGreaterThan(before.fence);
    const next = world.b.acquire('x');
    await expectToLast();
    expect(world.b.eventsOf('acquired')).toEqual([]);
    expect(await unreserve('alice')).toBe('released');
    expect((await world.time.settled(next, 1)).fence).toBeGreaterThan(token);
    await world.closeAll(world.a, world.b, world.d);
  });

  it('is named to a waiter, which sends it no challenge', async () => {
    await reserve('alice', { reason: 'a demo' });
    await expectToLast();
    expect(world.d.eventsOf('long-wait')).toMatchObject([{ reservedBy: 'alice' }]);
    expect(world.d.eventsOf('wait-failed')[0]?.error).toMatch(
      /reservation of alice \("a demo"\) for .*: leasehold unreserve x --owner alice -n default$/,
    );
    expect([...world.d.eventsOf('challenge'), ...world.d.eventsOf('holder-silent')]).toEqual([]);
  });

  it('keeps a reason that does not fit into the entry', async () => {
    const reason = 'a b '.repeat(64);
    await reserve('alice', { reason });
    expect(await reserve('alice')).toMatchObject({ kind: 'existing', reservation: { reason } });
  });

  it.each(['tryAcquire', 'acquire'] as const)(
    'whose session is deleted yields to %s after one TTL, in a process that has seen the session',
    async (method) => {
      await reserve('alice');
      expect(await world.time.settled(world.b.tryAcquire('x'))).toBeUndefined();
      world.store.removeByHand(sessionOf(world, 'alice').metadata.name);
      const { value, took } = await world.timed(world.b[method]('x'), 2 * TTL);
      expect(value).toBeDefined();
      expect(took).toBeGreaterThanOrEqual(TTL);
    },
  );
});

describe.each([undefined, 3])('with %s permits, the runs of one owner', (permits) => {
  it.each([false, true])('share one hold and token; single try: %s', async (isSingleTry) => {
    delayConversion(3_000);
    const runs = [1, 2, 3].map(() => start('alice', { permits, isSingleTry }).result);
    const results = await world.time.settled(Promise.all(runs), MINUTE);
    results.push(await reserve('alice', { permits, isSingleTry }));
    expect(results.filter(({ kind }) => kind === 'created')).toHaveLength(1);
    expect(new Set(results.map(tokenOf)).size).toBe(1);
    expect([world.holders('x').length, world.queue('x').length]).toEqual([1, 0]);
    await unreserve('alice');
    expect(world.store.names()).toEqual([]);
  });

  it('get past a run that was killed after its grant', async () => {
    const { process } = start('alice', { permits });
    world.injectOnce(isConversion, { kind: 'lose-request' });
    await world.time.advance(100);
    process.crash();
    expect(await reserve('alice', { permits, isSingleTry: true })).toMatchObject({
      kind: 'created',
    });
  });

  it('must agree on the permits', async () => {
    await reserve('alice', { permits });
    await expect(reserve('alice', { permits: permits ? undefined : 3 })).rejects.toThrow(
      permits ? 'with --permits 3' : 'without --permits',
    );
  });
});

describe('reserve', () => {
  it('leaves the queue when it is cancelled, and names the holder', async () => {
    await reserve('alice');
    const stop = new AbortController();
    world.time.schedule(5_000, () => stop.abort());
    expect(JSON.stringify(await reserve('bob', { signal: stop.signal }))).toMatch(
      /taken.*reservation of alice/,
    );
    await unreserve('alice');
    expect(world.store.names()).toEqual([]);
  });

  it('leaves nothing behind for good if it is killed while it waits', async () => {
    await reserve('alice');
    const { process } = start('bob');
    await world.time.advance(1_000);
    process.crash();
    await unreserve('alice');
    await world.acquireAndRelease(world.c.acquire('x'), 2 * TTL);
    await world.time.advance(2 * TTL);
    await world.closeAll(world.c);
  });

  it.each([
    [3, 'created'],
    [5, 'lost'],
  ])('with a TTL of 5 minutes, an outage of %i minutes ends in "%s"', async (minutes, kind) => {
    await reserve('alice');
    const process = world.process('bob', { isReservation: true, ttl: 300 });
    const result = runReserve(process, 'x', { owner: 'bob' });
    await world.time.advance(1_000);
    await world.outage(process, minutes * MINUTE);
    await unreserve('alice');
    expect(await world.time.settled(result, 2 * MINUTE)).toMatchObject({ kind });
  });

  it('fails before its wait if a policy would reject the conversion', async () => {
    await world.time.settled(world.a.acquire('x'));
    world.injectEach(isEndlessWrite, guardDenial('duration'));
    await expect(reserve('alice')).rejects.toMatchObject({ code: 'FORBIDDEN' });
    await world.closeAll(world.a);
  });
});

describe('the conversion', () => {
  it.each(FAULTS)('succeeds after the fault %o', async (fault) => {
    world.injectOnce(isConversion, fault);
    expect(await reserve('alice')).toMatchObject({ kind: 'created' });
    await expectToLast();
  });

  it('is not undone by a signal or a renewal while its response is delayed', async () => {
    const stop = new AbortController();
    world.injectOnce(isConversion, { kind: 'slow', there: 0, back: 7_000 }, () => stop.abort());
    expect(await reserve('alice', { signal: stop.signal })).toMatchObject({ kind: 'created' });
    await expectToLast();
  });

  it('frees the lock at once if it is rejected', async () => {
    world.injectEach(isConversion, guardDenial('duration'));
    await expect(reserve('alice')).rejects.toMatchObject({ code: 'FORBIDDEN' });
    expect(world.holders('x')).toEqual([]);
  });

  it('reports no token if a webhook has capped its TTL', async () => {
    const replace = world.store.replace.bind(world.store);
    world.store.replace = (lease, writer) =>
      replace({ ...lease, spec: { ...lease.spec, leaseDurationSeconds: 60 } }, writer);
    expect(String(await rejection(reserve('alice')))).toMatch(/was not reserved.*webhook/);
    expect(world.holders('x')).toEqual([]);
  });

  it('fails after a revocation, even if the entry is still there', async () => {
    delayConversion(3_000);
    const { result } = start('alice');
    await world.time.advance(1_000);
    world.store.editByHand(sessionOf(world, 'alice').metadata.name, {}, { holderIdentity: '' });
    expect(await world.time.settled(result)).toEqual({ kind: 'lost' });
  });

  it('reports no token if the lock was taken by force meanwhile', async () => {
    delayConversion(3_000);
    const { result } = start('alice');
    await world.time.advance(1_000);
    world.store.removeByHand('x');
    expect(await world.time.settled(result)).toEqual({ kind: 'lost' });
    expect(isEndless(sessionOf(world, 'alice'))).toBe(false);
  });

  describe.each([1, 2 * MINUTE])('with an unknown outcome, arriving after %i ms', (lands) => {
    async function fail(): Promise<void> {
      const { process, result } = start('alice');
      world.injectOnce(isConversion, { kind: 'late', after: 30, lands }, () =>
        world.time.schedule(10, () => (process.host.cut = true)),
      );
      expect(await world.time.settled(outcomeOf(result), MINUTE)).toBe('UNKNOWN_OUTCOME');
    }

    it('is settled by repeating reserve', async () => {
      await fail();
      const result = await reserve('alice');
      expect(result.kind).toBe(lands === 1 ? 'existing' : 'created');
      await expectToLast();
      expect(tokenOf(await reserve('alice'))).toBe(tokenOf(result));
    });

    it('is settled by unreserve', async () => {
      await fail();
      expect(await unreserve('alice')).toBe(lands === 1 ? 'released' : 'cancelled');
      await world.time.advance(3 * MINUTE);
      expect(world.store.names()).toEqual([]);
    });
  });
});

describe('unreserve', () => {
  it('leaves the permits of other owners alone, and can be repeated', async () => {
    await reserve('bob', { permits: 2 });
    const ofBob = world.holders('x');
    await reserve('alice', { permits: 2 });
    expect(await unreserve('alice')).toBe('released');
    expect(await unreserve('alice')).toBe('not-reserved');
    expect(world.holders('x')).toEqual(ofBob);
  });

  it('does not take a program with the same metadata for a reservation', async () => {
    const held = await world.time.settled(world.a.acquire('x', { metadata: { owner: 'alice' } }));
    expect(await unreserve('alice')).toBe('not-reserved');
    expect(await reserve('alice', { isSingleTry: true })).toMatchObject({ kind: 'taken' });
    expect(held.valid).toBe(true);
  });

  it("cancels the owner's wait, which does not queue again", async () => {
    await reserve('alice');
    const { result } = start('bob');
    await world.time.advance(1_000);
    expect(await unreserve('bob')).toBe('cancelled');
    expect(await world.time.settled(result, TTL)).toEqual({ kind: 'lost' });
    await unreserve('alice');
    expect(world.store.names()).toEqual([]);
  });

  it.each([TTL, 10 * MINUTE])('ends a run that is cut off for %i ms', async (outage) => {
    await reserve('alice');
    const { process, result } = start('bob');
    await world.time.advance(1_000);
    process.host.cut = true;
    expect(await unreserve('bob')).toBe('cancelled');
    await unreserve('alice');
    world.time.schedule(outage, () => (process.host.cut = false));
    expect(await world.time.settled(result, 2 * MINUTE)).toEqual({ kind: 'lost' });
    await world.time.advance(outage);
    expect(world.store.names()).toEqual([]);
  });

  it('finishes the work of a run that failed after its revocation', async () => {
    await reserve('alice');
    const stop = world.injectEach(on('unreserve', 'remove'), { kind: 'lose-request' });
    await expect(unreserve('alice')).rejects.toMatchObject({ code: 'API_UNREACHABLE' });
    stop();
    expect(await unreserve('alice')).toBe('released');
    expect(world.store.names()).toEqual([]);
  });

  it('keeps the revoked session for clients that have just read the lock', async () => {
    await reserve('alice');
    await unreserve('alice');
    const [lock, session] = world.requests.filter(on('unreserve', 'remove'));
    expect(must(session).at - must(lock).at).toBeGreaterThanOrEqual(5_000);
  });
});

describe('the present owners of a lock', () => {
  const read = (): Promise<PresentOwners> =>
    world.time.settled(presentOwners(world.d.casContext, 'x'));

  it('include waiting runs, but no program that states an owner', async () => {
    await reserve('alice');
    start('bob');
    void outcomeOf(world.a.acquire('x', { metadata: { owner: 'carol' } }));
    await world.time.advance(5_000);
    expect(world.queue('x')).toHaveLength(2);
    expect(await read()).toEqual({ reserved: ['alice'], waiting: ['bob'], isTruncated: false });
  });

  it('are limited to ten', async () => {
    for (let node = 0; node < 11; node += 1) await reserve(`node-${node}`, { permits: 20 });
    expect(await read()).toMatchObject({ reserved: { length: 10 }, isTruncated: true });
  });
});
