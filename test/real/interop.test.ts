import { beforeAll, describe, expect, it } from 'vitest';
import type { Lease } from '../../src/formats/lease.ts';
import { useSharedFixture } from '../cli/fixture.ts';
import { startElector, type Elector } from '../cluster/elector.ts';
import type { Leadership } from '../../src/index.ts';
import { notesOf } from '../unit/notes-of.ts';
import { seen, stands } from './elections.ts';
import { client, leasePath, until, type Client } from './world.ts';

interface Times {
  readonly leaseDuration: number;
  readonly renewDeadline: number;
  readonly retryPeriod: number;
}

/** Milliseconds. Nothing lapses in these. */
const LONG: Times = { leaseDuration: 30_000, renewDeadline: 20_000, retryPeriod: 200 };
const SHORT: Times = { leaseDuration: 6_000, renewDeadline: 4_000, retryPeriod: 200 };
const QUICK: Times = { leaseDuration: 4_000, renewDeadline: 3_000, retryPeriod: 300 };
const ROUNDS = 10;

const fixture = useSharedFixture();
let own: Client;
let observer: Client;

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  own = await client(cluster, namespace, { identity: 'own', ttl: '5s' });
  observer = await client(cluster, namespace, { identity: 'observer' });
  return () => Promise.all([own.leasehold.close(), observer.leasehold.close()]);
});

function elector(name: string, times: Times): Promise<Elector> {
  return startElector({
    kubeconfigPath: fixture().cluster.kubeconfigPath,
    namespace: fixture().namespace,
    name,
    identity: 'client-go',
    leaseDurationMilliseconds: times.leaseDuration,
    renewDeadlineMilliseconds: times.renewDeadline,
    retryPeriodMilliseconds: times.retryPeriod,
    releaseOnCancel: true,
  });
}

describe('an election shared with client-go', () => {
  it(`is handed over ${String(2 * ROUNDS)} times, and nobody leads beside another`, async () => {
    const name = 'shared';
    const election = own.leasehold.election(name, LONG);
    const go = await elector(name, LONG);
    let transitions = -1;
    let fence = 0n;
    let campaign: Promise<Leadership> | undefined;
    for (let round = 1, handovers = 0; handovers < ROUNDS; round += 1) {
      const theirs = await go.waitFor('started-leading', round);
      const led = await fixture().lease(name);
      expect(led?.spec?.holderIdentity).toBe('client-go');
      expect(led?.spec?.leaseTransitions).toBeGreaterThan(transitions);
      transitions = led?.spec?.leaseTransitions ?? 0;

      campaign ??= election.acquire();
      const releasedAt = Date.now();
      go.release(2 * LONG.retryPeriod);
      const again = go.waitFor('started-leading', round + 1).then(() => undefined);
      const term = await Promise.race([campaign, again]);
      // Where this process was slower than that pause, it leads again.
      if (!term) continue;
      campaign = undefined;
      handovers += 1;
      // Their claim ends when they are told to release, ours begins now.
      expect(Date.now()).toBeGreaterThanOrEqual(releasedAt);
      expect(releasedAt).toBeGreaterThanOrEqual(Math.floor(theirs.unixMilliseconds));
      expect(term.fence).toBeGreaterThan(fence);
      fence = term.fence;
      const lease = await fixture().lease(name);
      const spec = lease?.spec;
      expect(spec).toMatchObject({
        holderIdentity: election.identity,
        leaseDurationSeconds: 30,
        leaseTransitions: transitions + 1,
      });
      expect(spec?.acquireTime).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
      transitions += 1;
      const ended = Date.now();
      await term.resign();
      const next = await go.waitFor('started-leading', round + 1);
      expect(next.unixMilliseconds).toBeGreaterThanOrEqual(ended);
    }
    await go.quit();
    const last = await fixture().lease(name);
    // What client-go leaves behind and what we leave behind is the same.
    const term = await election.acquire();
    await term.resign();
    const ours = await fixture().lease(name);
    expect(Object.keys(ours?.spec ?? {}).sort()).toEqual(Object.keys(last?.spec ?? {}).sort());
    expect(ours?.spec).toMatchObject({
      holderIdentity: last?.spec?.holderIdentity ?? '',
      leaseDurationSeconds: last?.spec?.leaseDurationSeconds,
      leaseTransitions: (last?.spec?.leaseTransitions ?? 0) + 1,
    });
  }, 600_000);

  it('is taken over after a crash of client-go, and not before its lease has run out', async () => {
    const name = 'crash-of-theirs';
    const go = await elector(name, SHORT);
    await go.waitFor('started-leading');
    const campaign = own.leasehold.election(name, SHORT).acquire();
    await go.kill();
    const lastRenewal = Date.parse((await fixture().lease(name))?.spec?.renewTime ?? '');
    const term = await campaign;
    expect(Date.now() - lastRenewal).toBeGreaterThanOrEqual(SHORT.leaseDuration - 50);
    await term.resign();
  });

  it('is taken over by client-go after a crash of ours, and not before', async () => {
    const name = 'crash-of-ours';
    const times = ['--lease-duration', '6s', '--renew-deadline', '4s', '--retry-period', '200ms'];
    const ours = fixture().start('elect', name, ...times, '--', 'sh', '-c', 'echo leads; cat');
    await ours.printed(/leads/);
    const go = await elector(name, SHORT);
    await ours.end('SIGKILL');
    const lastRenewal = Date.parse((await fixture().lease(name))?.spec?.renewTime ?? '');
    const theirs = await go.waitFor('started-leading');
    expect(theirs.unixMilliseconds - lastRenewal).toBeGreaterThanOrEqual(SHORT.leaseDuration - 50);
    await go.quit();
  });

  it('does not show the value of a leader that died as that of the client-go candidate that follows', async () => {
    const name = 'followed';
    const term = await own.leasehold.election(name, QUICK).acquire({ value: 'of the dead' });
    const observing = observer.leasehold.election(name, QUICK);
    await seen(observing, ({ value }) => value === 'of the dead');
    // As if it had died: somebody renames the leader, and nobody renews.
    const go = await elector(name, QUICK);
    const { cluster, namespace } = fixture();
    const patch = { spec: { holderIdentity: 'dead' } };
    await cluster.request('PATCH', leasePath(namespace, name), patch);
    await go.waitFor('started-leading');
    const leader = await seen(observing, ({ identity }) => identity === 'client-go');
    expect(leader).toMatchObject({ value: undefined, priority: undefined });
    const lease = await fixture().lease(name);
    expect(lease?.metadata.annotations?.['leasehold.dev/value']).toBe('of the dead');
    expect(term.valid).toBe(false);
    await go.quit();
    const next = await own.leasehold.election(name, QUICK).acquire();
    const taken = await fixture().lease(name);
    expect(taken && notesOf(taken)).toEqual({});
    await next.resign();
  });

  it('leaves it alone, which states no priority, and follows it', async () => {
    const name = 'go-leads';
    // Nothing lapses here.
    const go = await elector(name, {
      leaseDuration: 40_000,
      renewDeadline: 30_000,
      retryPeriod: 300,
    });
    await go.waitFor('started-leading');
    const election = stands(own, name, { ...QUICK, priority: 9, preemptAfter: '1ms' });
    await until(
      () => election.candidates(),
      ({ length }) => length === 1,
    );
    const renewed = await renewals(name, 5);
    expect(renewed?.spec?.holderIdentity).toBe('client-go');
    expect(renewed?.metadata.annotations).toBeUndefined();
    go.release(60_000);
    await seen(observer.leasehold.election(name), ({ identity }) => identity === election.identity);
    await go.quit();
  });
});

/** The Lease after so many further renewals. */
async function renewals(name: string, count: number): Promise<Lease | undefined> {
  let last: Lease | undefined;
  for (let renewal = 0; renewal <= count; renewal += 1) {
    const before = last?.spec?.renewTime;
    last = await until(
      () => fixture().lease(name),
      (lease) => lease?.spec?.renewTime !== before,
    );
  }
  return last;
}
