import { beforeAll, describe, expect, test } from 'vitest';
import type { LeaseResponse, Pod } from '../../../harness/cluster/guarded.ts';
import { client } from '../../../harness/cluster/helpers.ts';
import { handoverPatch } from '../../../src/protocol/handover-patch.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { settle, settledLease } from '../../../src/protocol/settle.ts';
import { FRONT, LABELLED_HANDOVERS, serveLongQueue } from '../../integration/crowds/busy-lock.ts';
import { attack, now } from './attacks.ts';
import {
  accepted,
  attempt,
  attempts,
  createLockWith,
  grantTo,
  holderKey,
  patch,
  queueKey,
  type Attempt,
} from './lock-entries.ts';
import { guarded, other, thief, useGuardedPods, victim } from './pods.ts';
import { expectRejected } from './refused.ts';

/** Tests who may change the labels of a lock. The pod `victim` holds the lock, `other` waits, and `thief` does neither. */

type Labels = Readonly<Record<string, string | null>>;

const METHODS = ['PUT', 'JSON patch'] as const;
const RULE = 'role: the labels on the Lease of a lock';
const [A, B, C, D] = [`${FRONT}a`, `${FRONT}b`, `${FRONT}c`, `${FRONT}d`] as const;

let creator: Attempt;
let holder: Attempt;
let waiter: Attempt;

useGuardedPods();

beforeAll(async () => {
  [creator, holder, waiter] = await attempts(
    [victim, 'exclusive'],
    [victim, 'exclusive'],
    [other, 'exclusive'],
  );
});

/** Creates a lock with the label `A`. Its holder has a fencing token, which a handover patch needs. */
async function labelledLock(): Promise<Lease> {
  const created = await createLockWith([creator], [holder, waiter]);
  return accepted(await handOver('PUT', created, { [A]: '' }));
}

function handOver(
  method: (typeof METHODS)[number],
  locked: Lease,
  labels: Labels,
  entries: Readonly<Record<string, string>> = {},
): Promise<LeaseResponse> {
  const record = parseRecord(locked);
  const settlement = settle(record, () => false, record.holders[0]?.id);
  if (settlement.action !== 'write') throw new Error('the lock has no waiter');
  const update = { ...settlement, labels, annotations: { ...settlement.annotations, ...entries } };
  const { name } = locked.metadata;
  if (method === 'PUT') return victim.send('PUT', name, settledLease(record, update, now()));
  const contentType = 'application/json-patch+json';
  return victim.send('PATCH', name, handoverPatch(record, update, now()), { contentType });
}

function frontLabels({ metadata }: Lease): string[] {
  return Object.keys(metadata.labels ?? {}).filter((key) => key.startsWith(FRONT));
}

describe.for(METHODS)('a holder that hands the lock over by %s', (method) => {
  test.for<[string, Labels, string[]]>([
    ['add front labels up to three', { [B]: '', [C]: '' }, [A, B, C]],
    ['replace a front label by three others', { [A]: null, [B]: '', [C]: '', [D]: '' }, [B, C, D]],
    ['remove the last front label', { [A]: null }, []],
  ])('may %s', async ([, labels, expected]) => {
    const response = await handOver(method, await labelledLock(), labels);
    expect(frontLabels(accepted(response))).toEqual(expected);
  });

  test('may change front labels and rejoin the queue in the same write', async () => {
    const locked = await labelledLock();
    const again = await attempt(victim, 'exclusive', parseRecord(locked).version);
    const entries = { [queueKey(again)]: `${again.text} label=1` };
    const after = accepted(await handOver(method, locked, { [A]: null, [B]: '' }, entries));
    expect(frontLabels(after)).toEqual([B]);
    expect(parseRecord(after)).toMatchObject({
      holders: [{ id: waiter.id }],
      queue: [{ id: again.id }],
    });
  });

  test.for<[string, Labels]>([
    ['leave four front labels', { [B]: '', [C]: '', [D]: '' }],
    ['add another label of leasehold', { [B]: '', 'leasehold.dev/app': 'orders' }],
    ['add a label of a similar domain', { 'x.front.leasehold.dev/b': '' }],
    ['turn the guard off', { 'leasehold.dev/guard': 'off' }],
  ])('may not %s', async ([, labels]) => {
    const locked = await labelledLock();
    await expectRejected(locked, await handOver(method, locked, labels), RULE);
  });

  test('may not change or remove another label of leasehold', async () => {
    const { name } = (await labelledLock()).metadata;
    const key = 'leasehold.dev/app';
    const locked = await guarded.force({ metadata: { labels: { [key]: 'orders' } } }, name);
    for (const value of ['billing', null]) {
      await expectRejected(locked, await handOver(method, locked, { [key]: value }), RULE);
    }
  });
});

describe('front labels cannot be added, changed or removed by', () => {
  /** Also expects that the guard accepts the same write without the labels. */
  async function expectLabelsRejected(
    pod: Pod,
    locked: Lease,
    annotations = {},
    spec = {},
  ): Promise<void> {
    for (const labels of [{ [B]: '' }, { [A]: 'changed' }, { [A]: null }]) {
      const response = await attack(pod, locked, { metadata: { annotations, labels }, spec });
      await expectRejected(locked, response, RULE);
    }
    accepted(await attack(pod, locked, { metadata: { annotations }, spec }));
  }

  test('a pod that neither holds nor waits', async () => {
    await expectLabelsRejected(thief, await labelledLock());
  });

  test('a pod that joins the queue', async () => {
    const joining = await attempt(thief, 'exclusive', 4);
    await expectLabelsRejected(thief, await labelledLock(), { [queueKey(joining)]: joining.text });
  });

  test('a waiter', async () => {
    await expectLabelsRejected(other, await labelledLock());
  });

  test('a waiter that grants itself a vacant lock', async () => {
    const vacant = accepted(
      await patch(victim, await labelledLock(), { [holderKey(holder)]: null }),
    );
    await expectLabelsRejected(other, vacant, grantTo(vacant, waiter), { renewTime: now() });
  });

  test('a holder that keeps the lock', async () => {
    await expectLabelsRejected(victim, await labelledLock());
  });
});

test('a holder that releases the lock without granting it may change front labels', async () => {
  const metadata = { annotations: { [holderKey(holder)]: null }, labels: { [A]: null, [B]: '' } };
  // Like the library, set renewTime: the guard identifies the writer's new timestamp by that field.
  const spec = { renewTime: now() };
  const response = await attack(victim, await labelledLock(), { metadata, spec });
  expect(frontLabels(accepted(response))).toEqual([B]);
});

test('under the guard, the library labels the front of a long queue, and rejoins in one write', async () => {
  const handovers = await serveLongQueue(guarded, async (name) => {
    const { kubeconfig } = await guarded.pod(name);
    return (await client(guarded.cluster, guarded.namespace, { kubeconfig })).leasehold;
  });
  expect(handovers).toEqual(LABELLED_HANDOVERS);
});
