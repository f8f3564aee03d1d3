import { describe, expect, it } from 'vitest';
import type { GroupState, Membership } from '../../../src/primitives/group/member.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { FORBIDDEN, TTL, collected, on, rejection, sessionOf } from '../support/world/helpers.ts';
import { SupervisedWorld } from '../support/world/supervised.ts';
import { World } from '../support/world/world.ts';

function join(process: VirtualProcess, metadata = {}): Promise<Membership> {
  return process.groups.group('workers').join({ metadata });
}

/** Reads the group through `process`, and returns the sorted process names of its members. */
async function seenBy(world: World, process: VirtualProcess): Promise<string[]> {
  const members = await world.time.settled(process.groups.group('workers').members());
  return members.map(({ session }) => session.split('-')[0] ?? '').sort();
}

/** Collects the group states that an observer receives. */
function observedStates(process: VirtualProcess): GroupState[] {
  return collected(process.groups.group('workers').observe(), (state) => state);
}

describe('a group', () => {
  it('lists the current members with their metadata', async () => {
    const { world, time, a, b, c } = new World();
    expect(await seenBy(world, c)).toEqual([]);
    const metadata = { address: 'a.example:80', note: 'with a space = "and" more ü', ready: true };
    const first = await time.settled(join(a, metadata));
    const second = await time.settled(join(b, { weight: 2 }));
    expect(await seenBy(world, c)).toEqual(['a', 'b']);
    const members = await time.settled(c.groups.group('workers').members());
    const ofA = members.find(({ id }) => id === first.id);
    expect(ofA?.metadata).toEqual(metadata);
    expect(ofA?.session).toBe(sessionOf(world, 'a').metadata.name);
    const ofB = members.find(({ id }) => id === second.id);
    expect((ofB?.arrival ?? 0n) > (ofA?.arrival ?? 0n)).toBe(true);
    await time.settled(first.leave());
    await time.settled(first.leave());
    expect(first.valid).toBe(false);
    expect(second.valid).toBe(true);
    expect(await seenBy(world, c)).toEqual(['b']);
    await time.settled(second.leave());
    expect(world.store.peek('workers')).toBeUndefined();
  });

  it('notifies an observer of the initial members and of each join, leave and death', async () => {
    const { world, time } = new World();
    const [a, b, o] = [world.process('a'), world.process('b'), world.process('o')];
    const states = observedStates(o);
    await time.advance(100);
    expect(states).toEqual([{ members: [], joined: [], left: [] }]);
    const first = await time.settled(join(a));
    await time.advance(100);
    const second = await time.settled(join(b));
    await time.advance(100);
    expect(states.map(({ members }) => members.length)).toEqual([0, 1, 2]);
    expect(states[2]?.joined.map(({ id }) => id)).toEqual([second.id]);
    b.crash();
    await time.advance(2 * TTL);
    expect(states.map(({ members }) => members.length)).toEqual([0, 1, 2, 1]);
    expect(states[3]?.left.map(({ id }) => id)).toEqual([second.id]);
    await time.settled(first.leave());
    await time.advance(100);
    expect(states.at(-1)?.members).toEqual([]);
  });

  it('fails an observer with FORBIDDEN while the watch is denied, and works again afterwards', async () => {
    const { world, time, a } = new World();
    await time.settled(join(a));
    const observed = a.groups.group('workers').observe();
    await time.settled(observed.next());
    const refused = rejection(observed.next());
    const stop = world.injectEach(on('a', 'watch'), FORBIDDEN);
    for (const watch of a.requests.watches) watch.cut();
    expect(await time.settled(refused)).toMatchObject({ code: 'FORBIDDEN' });
    stop();
    // Wait for the watch to reconnect.
    await time.advance(10_000);
    const states = observedStates(a);
    await time.settled(join(world.process('b')));
    await time.advance(100);
    expect(states.map(({ members }) => members.length)).toEqual([1, 2]);
  });

  it('is cleaned up by an observer when all members have died', async () => {
    const { world, time } = new World();
    const members = ['a', 'b', 'c'].map((name) => world.process(name));
    const o = world.process('o');
    const states = observedStates(o);
    await time.settled(Promise.all(members.map((process) => join(process))));
    await time.advance(90_000);
    // Within a minute, the observer polls the group's Lease five times, and reads the session of a member once.
    const looks = (await world.sentWithin(60_000)).filter(({ process }) => process === 'o');
    expect(looks.map(({ verb }) => verb)).toEqual(Array(6).fill('get'));
    for (const process of members) process.crash();
    await time.advance(60_000 + 5 * TTL);
    expect(states.at(-1)?.members).toEqual([]);
    expect(world.store.peek('workers')).toBeUndefined();
  });

  it(
    'costs each member one write to join, and watches on the sessions of two other members',
    { tags: 'long' },
    async () => {
      const { world, time } = new World();
      const processes = Array.from({ length: 12 }, (_, index) => world.process(`p${index}`));
      const memberships: Membership[] = [];
      for (const process of processes) memberships.push(await time.settled(join(process)));
      const writes = world
        .requestsOn('workers')
        .filter((request) => !/ (watch|get)$/.test(request));
      expect(writes).toHaveLength(12);
      // A new member of a small group initially watches the sessions of all members. Wait until the members have closed
      // those extra watches.
      await time.advance(4 * TTL);
      for (const process of processes) {
        // Each member has three watches: one for the group's Lease, and two for the sessions of other members.
        expect(process.requests.watches.size).toBe(3);
      }
      const before = world.requests.length;
      await time.advance(50_000);
      // An idle group causes only session renewals and one poll per minute.
      const idle = world.requestsOn('workers', before);
      expect(idle.filter((request) => !request.endsWith('get'))).toEqual([]);
      for (const membership of memberships) await time.settled(membership.leave());
      expect(world.store.peek('workers')).toBeUndefined();
    },
  );

  it('lets 40 processes join concurrently with a few requests each', { tags: 'long' }, async () => {
    const { world, time } = new World();
    const processes = Array.from({ length: 40 }, (_, index) => world.process(`p${index}`));
    const memberships = await time.settled(Promise.all(processes.map((one) => join(one))), 120_000);
    expect(await seenBy(world, world.process('o'))).toHaveLength(40);
    const requests = world.requestsOn('workers').filter((request) => !request.endsWith('watch'));
    expect(requests.length).toBeLessThan(40 * 12);
    await time.settled(Promise.all(memberships.map((one) => one.leave())), 120_000);
    expect(world.store.peek('workers')).toBeUndefined();
  });

  it(
    'removes 29 simultaneously crashed members in about three TTLs, although each member watches only two others',
    { tags: 'long' },
    async () => {
      const { world, time } = new World();
      const processes = Array.from({ length: 30 }, (_, index) => world.process(`p${index}`));
      for (const process of processes) await time.settled(join(process));
      await time.advance(5_000);
      for (const process of processes.slice(1)) process.crash();
      await time.advance(3 * TTL + 6_000);
      expect(await seenBy(world, processes[0] ?? world.process('o'))).toEqual(['p0']);
    },
  );

  it('reports LOST to a member that was paused for longer than its TTL', async () => {
    const { world, time, a, b } = new World();
    const membership = await time.settled(join(a));
    await time.settled(join(b));
    await time.advance(3_000);
    a.host.pause();
    await time.advance(2 * TTL);
    expect(await seenBy(world, b)).toEqual(['b']);
    a.host.resume();
    expect(membership.valid).toBe(false);
    await time.advance(1_000);
    expect(membership.signal.aborted).toBe(true);
    expect(membership.signal.reason).toMatchObject({ code: 'LOST' });
    const again = await time.settled(join(a), TTL);
    expect(again.id).not.toBe(membership.id);
    expect(await seenBy(world, b)).toEqual(['a', 'b']);
  });

  it.each(['create', 'replace'] as const)(
    'lists a member only once if the response to its %s was lost',
    async (verb) => {
      const { world, time, a, b } = new World();
      if (verb === 'replace') await time.settled(join(b));
      world.injectOnce(on('a', verb, 'workers'), { kind: 'lose-answer' });
      const membership = await time.settled(join(a), 60_000);
      expect(membership.valid).toBe(true);
      expect(await seenBy(world, b)).toEqual(verb === 'replace' ? ['a', 'b'] : ['a']);
      await time.settled(membership.leave(), 60_000);
      expect(await seenBy(world, b)).toEqual(verb === 'replace' ? ['b'] : []);
    },
  );

  it('marks a membership as invalid if the process is paused for a TTL at any point during join()', async () => {
    let lost = 0;
    for (let moment = 1, wasPaused = true; wasPaused; moment += 1) {
      const { time, a } = new World();
      let left = moment;
      a.host.stallHook = () => ((left -= 1) === 0 ? TTL : 0);
      const member = await time.settled(join(a), 4 * TTL);
      wasPaused = left <= 0;
      a.host.stallHook = () => 0;
      await time.advance(1);
      if (a.eventsOf('membership-lost').length > 0) lost += 1;
      expect(member.valid).toBe(a.eventsOf('membership-lost').length === 0);
    }
    expect(lost).toBeGreaterThan(0);
  });

  it('reports LOST to a member when the Lease is deleted by hand', async () => {
    const { world, time, a } = new World();
    const membership = await time.settled(join(a));
    await time.advance(2_000);
    world.store.removeByHand('workers');
    await time.advance(1_000);
    expect(membership.signal.reason).toMatchObject({ code: 'LOST' });
    expect(membership.valid).toBe(false);
  });

  it.each(['alone', 'with another'])(
    "removes a former member's entry that a manual edit has restored (%s)",
    async (company) => {
      const { world, time, a, b } = new World();
      await time.settled(join(a));
      if (company !== 'alone') await time.settled(join(b));
      const second = await time.settled(join(a));
      await time.advance(3_000);
      const key = `holder.leasehold.dev/${second.id}`;
      const entry = world.store.peek('workers')?.metadata.annotations?.[key] ?? '';
      await time.settled(second.leave());
      world.store.editByHand('workers', { annotations: { [key]: entry } });
      expect(await seenBy(world, b)).toHaveLength(company === 'alone' ? 2 : 3);
      await time.advance(10_000);
      expect(await seenBy(world, b)).toEqual(company === 'alone' ? ['a'] : ['a', 'b']);
    },
  );

  it('removes a crashed member immediately if it has a supervisor', async () => {
    const { world, time, a, b } = new SupervisedWorld();
    await time.settled(join(b));
    await time.settled(join(a, { address: 'a.example' }));
    await time.advance(3_000);
    await time.settled(world.die(), 1_000);
    expect(await seenBy(world, b)).toEqual(['b']);
    expect(world.holders('workers')).toHaveLength(1);
  });

  it('removes the members of a client that closes, without leaking Leases, timers or watches', async () => {
    const { world, time, a, b } = new World();
    await time.settled(join(a));
    await time.settled(join(a));
    await time.settled(join(b));
    const states = observedStates(b);
    await time.advance(3_000);
    await time.settled(a.close());
    await time.advance(100);
    expect(states.at(-1)?.members).toHaveLength(1);
    await world.closeAll(b);
    for (const { host, requests } of [a, b]) {
      expect([host.timers, requests.watches.size]).toEqual([0, 0]);
    }
    expect(await rejection(join(a))).toMatchObject({ code: 'CLOSED' });
  });

  it('rejects metadata that is too long or not a flat object, without a request', async () => {
    const { world, a } = new World();
    for (const metadata of [{ text: 'x'.repeat(300) }, { deep: {} }, { none: Number.NaN }, [1]]) {
      expect(await rejection(join(a, metadata))).toMatchObject({ code: 'INVALID_ARGUMENT' });
    }
    expect(world.requests).toEqual([]);
  });

  it('removes former members that an etcd restore brought back, even if their processes are alive', async () => {
    const { world, time, a, b, c } = new World();
    await time.settled(join(a));
    const left = await time.settled(Promise.all([join(b), join(b), join(c)]));
    await time.advance(5_000);
    const { revision } = world.store;
    await time.settled(Promise.all(left.map((membership) => membership.leave())));
    expect(await seenBy(world, a)).toEqual(['a']);
    world.restore(revision);
    await time.advance(1_000);
    expect(world.holders('workers')).toHaveLength(4);
    await time.advance(4 * TTL);
    expect(await seenBy(world, a)).toEqual(['a']);
  });

  it('rejects an aborted join() immediately, and removes the member if the write succeeds later', async () => {
    const { world, time, a } = new World();
    world.injectOnce(on('a', 'create', 'workers'), { kind: 'slow', there: 100, back: 3_000 });
    const giveUp = new AbortController();
    const group = a.groups.group('workers');
    const joining = rejection(group.join({ signal: giveUp.signal }));
    await time.advance(500);
    giveUp.abort();
    expect(await time.settled(joining, 1)).toMatchObject({ code: 'ABORTED' });
    await time.advance(3_000);
    expect(world.store.peek('workers')).toBeUndefined();
    const members = group.members({ signal: AbortSignal.abort() });
    expect(await time.settled(rejection(members))).toMatchObject({ code: 'ABORTED' });
    await time.settled(a.close());
  });

  it('deletes its Lease when the last members leave, even if the responses to their writes are lost', async () => {
    const { world, time, a, b } = new World();
    const [first, second] = await time.settled(Promise.all([join(a), join(b)]));
    for (const name of ['a', 'b']) {
      world.injectOnce(on(name, 'patch', 'workers'), { kind: 'lose-answer' });
    }
    await time.settled(Promise.all([first.leave(), second.leave()]), TTL);
    expect(world.store.peek('workers')).toBeUndefined();
  });

  it('lets a join be aborted while the API server is unreachable', async () => {
    const { world, time, a } = new World();
    const cut = world.injectEach(on('a'), { kind: 'unsent' });
    const giveUp = new AbortController();
    const joining = a.groups.group('workers').join({ signal: giveUp.signal });
    const refused = rejection(joining);
    await time.advance(20_000);
    giveUp.abort();
    cut();
    expect(await time.settled(refused, 60_000)).toMatchObject({ code: 'ABORTED' });
    await time.settled(a.close(), 60_000);
    expect(world.store.peek('workers')).toBeUndefined();
  });
});
