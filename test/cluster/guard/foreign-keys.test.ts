import { describe, expect, test } from 'vitest';
import type { LeaseResponse, Pod } from '../../../harness/cluster/guarded.ts';
import { client, until } from '../../../harness/cluster/helpers.ts';
import { LONG_TERM } from '../../../harness/util/durations.ts';
import { Program } from '../../../harness/process/program.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { attack, now, type Change } from './attacks.ts';
import { create, entry, held, isDone, lock, session } from './leases.ts';
import { accepted, attempt, createLockWith, patch, queueKey } from './lock-entries.ts';
import { guarded, other, thief, useGuardedPods, victim } from './pods.ts';
import { expectRejected } from './refused.ts';
import { WEBHOOK_LABELS, startWebhook } from './webhook.ts';

/** Tests labels and annotations outside the domain leasehold.dev. */

useGuardedPods();

type Keys = Readonly<Record<string, string | null>>;
interface Metadata {
  readonly labels?: Keys;
  readonly annotations?: Keys;
}

const HOLDER = 'holder.leasehold.dev/a-1';
const join = ({ kubeconfig }: Pod) => client(guarded.cluster, guarded.namespace, { kubeconfig });

function keys(count: number, value = 'x', prefix = 'key'): Keys {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [prefix + String(i), value]));
}

/** Writes that the guard allows to a Pod that does not hold the Lease. */
const WRITES = {
  'joining a queue': {
    target: () => create(victim, lock({ [HOLDER]: entry(victim, 'a') })),
    annotations: () => ({ 'queue.leasehold.dev/c-1': entry(thief, 'c') }),
  },
  'a request to resign': {
    target: () => create(victim, held(victim)),
    annotations: () => ({ 'leasehold.dev/resign': 'victim/0' }),
  },
  'a challenge': {
    target: () => session(victim),
    annotations: () => ({ 'leasehold.dev/challenge': 'a-1' }),
  },
};

describe.for(Object.entries(WRITES))('%s', ([, { target, annotations }]) => {
  function write(lease: Lease, foreign: Metadata): Promise<LeaseResponse> {
    const metadata = { ...foreign, annotations: { ...foreign.annotations, ...annotations() } };
    return thief.merge(`${lease.metadata.name}?fieldManager=ask`, { metadata });
  }

  // A request must not take fields from another field manager. A webhook never does.
  const targetWith = async (metadata: Metadata) =>
    guarded.force({ metadata }, `${(await target()).metadata.name}?fieldManager=ask`);

  test('may add, change and remove foreign keys', async () => {
    const before = { changed: 'old', removed: 'old' };
    const change = { added: 'new', changed: 'new', removed: null };
    const lease = await targetWith({ labels: before, annotations: before });
    const { metadata } = accepted(await write(lease, { labels: change, annotations: change }));
    for (const after of [metadata.labels, metadata.annotations]) {
      expect([after?.added, after?.changed, after?.removed]).toEqual(['new', 'new', undefined]);
    }
  });

  test.for([
    'argocd.argoproj.io/tracking-id',
    'app.kubernetes.io/instance',
    'cleanup.kyverno.io/ttl',
    'janitor/ttl',
  ])('may not add, change or remove %s', async (key) => {
    const rule = `metadata: changing ${key} needs the RBAC verb steal, because`;
    for (const field of ['labels', 'annotations']) {
      const without = await target();
      await expectRejected(without, await write(without, { [field]: { [key]: '1s' } }), rule);
      const lease = await targetWith({ [field]: { [key]: '1d' } });
      for (const value of ['1s', null]) {
        await expectRejected(lease, await write(lease, { [field]: { [key]: value } }), rule);
      }
      accepted(await write(lease, {}));
    }
  });

  test('may not fill the Lease', async () => {
    const lease = await target();
    for (const metadata of [
      { labels: keys(33) },
      { annotations: keys(17) },
      { annotations: keys(1, 'x'.repeat(1_025)) },
    ]) {
      await expectRejected(lease, await write(lease, metadata), 'size: key');
    }
    accepted(await write(lease, { labels: keys(32), annotations: keys(16, 'x'.repeat(1_024)) }));
  });

  test('may change a key of a Lease that is already over the limits', async () => {
    const lease = await targetWith({ labels: keys(40), annotations: keys(20, 'x'.repeat(2_000)) });
    accepted(await write(lease, { labels: keys(1, 'y'), annotations: keys(1, 'y') }));
  });
});

describe('the arrival marks of a lock', () => {
  const marks = (count: number, value = 'c-1') => keys(count, value, 'leasehold-arrival-');
  const joinWith = ({ metadata }: Lease, more: Keys, id = 'c-1') =>
    thief.merge(metadata.name, {
      metadata: { annotations: { ...more, [`queue.leasehold.dev/${id}`]: entry(thief, 'c') } },
    });

  test('do not count as foreign annotations, but are limited in number and size', async () => {
    const lease = await WRITES['joining a queue'].target();
    for (const more of [{ ...keys(16), ...marks(9) }, marks(1, 'x'.repeat(1_025))]) {
      await expectRejected(lease, await joinWith(lease, more), 'size');
    }
    accepted(await joinWith(lease, { ...keys(16), ...marks(8) }));
  });

  test('do not count as entries', async () => {
    const waiters = keys(126, entry(other, 'q'), 'queue.leasehold.dev/q-') as Record<
      string,
      string
    >;
    const lease = await guarded.force(lock({ [HOLDER]: entry(victim, 'a'), ...waiters }));
    const full = accepted(await joinWith(lease, marks(8)));
    await expectRejected(full, await joinWith(full, {}, 'c-2'), 'full');
  });

  test('cannot be moved without a change of the entries', async () => {
    const lease = await WRITES['joining a queue'].target();
    const moved = await thief.merge(lease.metadata.name, { metadata: { annotations: marks(1) } });
    await expectRejected(lease, moved, 'metadata');
  });
});

test('the revocation of an expired session may change foreign labels, except protected ones', async () => {
  const lease = await session(victim, { spec: { leaseDurationSeconds: 1 } });
  const { name } = lease.metadata;
  const revoked = (labels: Keys): Change => ({
    metadata: { labels },
    spec: { holderIdentity: '', renewTime: now() },
  });
  await until(() => thief.merge(`${name}?dryRun=All`, revoked({})), isDone);
  for (const [key, rule] of [
    ['leasehold.dev/pod-uid', 'revoke'],
    ['cleanup.kyverno.io/ttl', 'metadata'],
  ] as const) {
    await expectRejected(lease, await attack(thief, lease, revoked({ [key]: 'x' })), rule);
  }
  accepted(await attack(thief, lease, revoked(WEBHOOK_LABELS)));
});

describe('after a webhook has started to add metadata', () => {
  test('held locks, the lock of a dead process, and elections are handed over', async () => {
    const [a, b] = await Promise.all([join(victim), join(other)]);
    const first = await a.leasehold.lock('busy').acquire();
    const next = b.leasehold.lock('busy').acquire();
    await b.event('waiting');
    const abandoned = await createLockWith([await attempt(victim, 'exclusive', 1, 2)]);
    const term = await a.leasehold.election('leader', LONG_TERM).acquire();
    term.signal.addEventListener('abort', () => void term.resign());

    await using _webhook = await startWebhook(guarded);
    await first.release();
    await next;
    expect((await guarded.read('busy'))?.metadata.labels).toMatchObject(WEBHOOK_LABELS);
    await b.leasehold.lock(abandoned.metadata.name).acquire();
    const resign = ['resign', 'leader', '--yes', '-n', guarded.namespace];
    const resigned = await Program.start(resign, { KUBECONFIG: other.kubeconfig }).finished;
    expect(resigned).toMatchObject({ code: 0 });
    await Promise.all([a.leasehold.close(), b.leasehold.close()]);
  });

  test('a join can be repeated, as after a lost response', async () => {
    const waiter = await attempt(other, 'exclusive');
    const locked = await createLockWith([await attempt(victim, 'exclusive')], [waiter]);
    await using _webhook = await startWebhook(guarded);
    accepted(await patch(other, locked, { [queueKey(waiter)]: waiter.text }));
  });

  test('an empty patch of a session is rejected, because it would make a renewal conflict', async () => {
    const lease = await session(victim);
    await using _webhook = await startWebhook(guarded);
    await expectRejected(lease, await thief.merge(lease.metadata.name, {}), 'held');
  });

  test('the holder of a lock with the most entries can release it', async () => {
    const waiters = Object.fromEntries(
      Array.from({ length: 127 }, (_, i) => [`queue.leasehold.dev/q-${i}`, entry(other, 'q')]),
    );
    const full = await guarded.force(lock({ [HOLDER]: entry(victim, 'a'), ...waiters }));
    await using _webhook = await startWebhook(guarded);
    const annotations = { [HOLDER]: null, ...keys(2) };
    accepted(await attack(victim, full, { metadata: { annotations }, spec: { renewTime: now() } }));
  });

  test('the error for a protected key names it, and the lock works once the webhook leaves updates alone', async () => {
    const [a, b] = await Promise.all([join(victim), join(other)]);
    const first = await a.leasehold.lock('expiring').acquire();
    {
      await using _webhook = await startWebhook(guarded, { 'cleanup.kyverno.io/ttl': '1d' });
      await expect(b.leasehold.lock('expiring').acquire()).rejects.toThrow(
        /changing cleanup.kyverno.io\/ttl .* exempt updates of Leases from that webhook/,
      );
    }
    const next = b.leasehold.lock('expiring').acquire();
    await b.event('waiting');
    await first.release();
    await next;
    await Promise.all([a.leasehold.close(), b.leasehold.close()]);
  });
});
