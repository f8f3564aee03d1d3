import { describe, expect, it } from 'vitest';
import type { Leasehold } from '../../../src/client/leasehold.ts';
import { ANY_CONTAINER } from '../../../src/protocol/lease.ts';
import {
  ended,
  held,
  known,
  pod,
  proof,
  proofOfTerm,
  session,
  statusStoredAt,
  time,
  verdictAt,
  verdictOnLeader,
} from './operator-fixtures.ts';
import { CRASH_DELAY_MS, OperatorWorld } from './operator-world.ts';

type Acquire = (client: Leasehold) => Promise<{ readonly valid: boolean }>;

const lock: Acquire = (client) => client.lock('x').acquire();
const lead: Acquire = (client) => client.election('x', { ttl: client.ttlMs }).acquire();

describe.each([
  ['holder', 15, 6.5, lock],
  ['holder', 300, 26, lock],
  ['leader', 15, 6.5, lead],
  ['leader', 300, 6.5, lead],
])('after exit code 255, a %s with a TTL of %d s', (_, ttl, silenceSeconds, acquire) => {
  /** Returns right after a renewal, when the holder relies on it for longest. */
  async function start() {
    const world = new OperatorWorld();
    world.leader();
    const holder = world.process('holder', (await world.pod('holder')).uid, 'main', ttl);
    const first = await world.time.settled(acquire(holder.leasehold));
    const next = acquire(world.process('next', '', undefined, ttl).leasehold);
    await world.time.settled(new Promise((resolve) => holder.renewalObservers.push(resolve)));
    return { world, holder, first, next };
  }

  it('stays valid if its process still runs', { tags: 'long' }, async () => {
    const { world, holder, first } = await start();
    await world.reportTermination(holder, { exitCode: 255 });
    await world.time.advance(2 * ttl * 1_000);
    expect(first.valid).toBe(true);
  });

  it(`is replaced after ${silenceSeconds} s without a renewal and the crash delay if it has died`, async () => {
    const { world, holder, next } = await start();
    const diedAt = world.time.now;
    world.crash(holder);
    await world.reportTermination(holder, { exitCode: 255 });
    await world.time.settled(next);
    const seconds = (world.time.now - diedAt - CRASH_DELAY_MS) / 1_000;
    expect(seconds).toBeGreaterThan(silenceSeconds);
    expect(seconds).toBeLessThan(silenceSeconds + 3);
  });
});

describe.each([
  [254, 'dead'],
  [255, 'early'],
])('right after a renewal, exit code %d gives the verdict "%s"', (exitCode, kind) => {
  const metadata = statusStoredAt('11:30:00');

  it('even if the reason is OOMKilled, which may be that of a child process', () => {
    const main = { state: ended('11:30:00', { exitCode, reason: 'OOMKilled' }) };
    const given = pod({ metadata, statuses: { main } });
    expect(verdictAt(given, session('11:29:58.000000'), '11:30:00')?.kind).toBe(kind);
  });

  it.each(['main', ''])(
    'if the next run has ended too, and the session names the container "%s"',
    (container) => {
      const main = {
        lastState: ended('11:29:00', { exitCode }),
        state: ended('11:30:00', { containerID: 'containerd://two', startedAt: time('11:29:01') }),
      };
      const given = pod({ metadata, statuses: { main } });
      expect(verdictAt(given, session('11:29:58.000000', container), '11:30:00')?.kind).toBe(kind);
    },
  );

  it('if another container has ended later, and the leader names none', () => {
    const statuses = {
      main: { state: ended('11:29:00', { exitCode }) },
      proxy: { state: ended() },
    };
    const lease = held({ renewed: '11:29:58.000000' });
    expect(
      verdictOnLeader(lease, { ...known(), pods: [pod({ metadata, statuses })] }, '11:30:00')?.kind,
    ).toBe(kind);
  });
});

it('exit code 255 of another container does not delay the proof for the named one', () => {
  const statuses = {
    main: { state: ended() },
    proxy: { state: ended('11:29:59', { exitCode: 255 }) },
  };
  const given = pod({ metadata: statusStoredAt('11:30:00'), statuses });
  expect(verdictAt(given, session('11:29:58.000000'), '11:30:00')?.kind).toBe('dead');
});

it.each(['state', 'lastState'])(
  "a sidecar's session and term must expire if its program has exit code 255 in its %s",
  (field) => {
    const areProven = (exitCode: number): boolean[] => {
      const state = ended('11:29:00', {
        containerID: 'containerd://two',
        startedAt: time('11:21:00'),
      });
      const main = { state, [field]: ended('11:20:00', { exitCode }) };
      const given = pod({ statuses: { main, sidecar: { state: ended() } } });
      const term = held({ annotations: { 'leasehold.dev/container': ANY_CONTAINER } });
      return [
        proof(given, session('11:00:00.500000', ANY_CONTAINER)),
        proofOfTerm(term, [given]),
      ].map(Boolean);
    };
    expect(areProven(254)).toEqual([true, true]);
    expect(areProven(255)).toEqual([false, false]);
  },
);
