import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { handoverPatch } from '../../../src/protocol/handover-patch.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { settle } from '../../../src/protocol/settle.ts';
import { now } from './attacks.ts';
import { until } from '../../../harness/cluster/helpers.ts';
import { guarded, other, thief, useGuardedPods, victim } from './pods.ts';
import {
  attempt,
  attempts,
  createLockWith,
  end,
  holderKey,
  holding,
  grantTo,
  accepted,
  patch,
  put,
  queueKey,
  untilSessionChecked,
  type Attempt,
  type Entries,
} from './lock-entries.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { largeVersions } from './large-versions.ts';
import { NEVER_EXPIRES, heldSpec, isDone, lock, rejectingRule } from './leases.ts';
import { expectRejected } from './refused.ts';

/** Tests which holders may coexist: readers, and permits of a semaphore. */

useGuardedPods();
largeVersions();

const reads = (pod: Pod) => [pod, 'shared'] as const;
const writes = (pod: Pod) => [pod, 'exclusive'] as const;
const permits = (weight: number, of: number): string => `permit weight=${weight} of=${of}`;

/** Expects a PUT with this change of the entries to be rejected by `rule`. */
async function expectRejectedBy(
  rule: string,
  by: Pod,
  locked: Lease,
  change: Entries,
): Promise<void> {
  await expectRejected(locked, await put(by, locked, change), rule);
}

/** Expects the change to be rejected because the session of the removed entry is still alive. */
async function expectRejectedWhileAlive(by: Pod, locked: Lease, change: Entries): Promise<void> {
  await untilSessionChecked(by, locked, change);
  await expectRejectedBy('settle', by, locked, change);
}

function rewritten(attempt: Attempt, from: string, to: string): Attempt {
  return { ...attempt, text: attempt.text.replace(from, to) };
}

/** Resizes the semaphore as the administrator, because that requires the verb `steal`. */
function resized({ metadata: { name } }: Lease, text: string): Promise<Lease> {
  return guarded.force({ metadata: { annotations: { 'leasehold.dev/permits': text } } }, name);
}

describe('acquiring a held lock without queueing', () => {
  const beside: Record<string, readonly [rule: string, held: string, wanted: string]> = {
    'as a writer while a reader holds it': ['exclusive', 'shared', 'exclusive'],
    'as a reader while a writer holds it': ['exclusive', 'exclusive', 'shared'],
    'as a writer while a writer holds it': ['exclusive', 'exclusive', 'exclusive'],
    'as a reader while permits are held': ['exclusive', permits(1, 3), 'shared'],
    'with a permit while a reader holds it': ['exclusive', 'shared', permits(1, 3)],
    'with a permit while a writer holds it': ['exclusive', 'exclusive', permits(1, 3)],
    'as a writer while permits are held': ['exclusive', permits(1, 3), 'exclusive'],
    "beyond a holder's lower limit": ['permits', permits(3, 3), permits(1, 300)],
    'beyond its own lower limit': ['permits', permits(3, 300), permits(1, 3)],
    'with more permits than are left': ['permits', permits(2, 3), permits(2, 3)],
    'with more permits than the total': ['entry', permits(1, 3), permits(4, 3)],
    'with a weight of 0': ['entry', permits(3, 3), permits(0, 3)],
    'with a negative weight': ['entry', permits(3, 3), permits(-5, 3)],
    'with a weight that is not an integer': ['entry', permits(3, 3), 'permit weight=1e0 of=3'],
    'with a weight that overflows': [
      'entry',
      permits(3, 3),
      'permit weight=18446744073709551615 of=3',
    ],
    'without a weight': ['entry', permits(3, 3), 'permit of=3'],
    'without a total of permits': ['entry', permits(3, 3), 'permit weight=1'],
    'with a duplicate weight': ['entry', permits(3, 3), 'permit weight=1 weight=9 of=3'],
    'with a duplicate total of permits': ['entry', permits(3, 3), 'permit weight=1 of=3 of=300'],
    'in two modes': ['entry', 'shared', 'shared mode=exclusive'],
    'in the same mode twice': ['entry', 'shared', 'shared mode=shared'],
    'in an unknown mode': ['entry', 'shared', 'intent'],
    'without a mode': ['entry', 'shared', ''],
    'with a list of modes': ['entry', 'shared', 'shared,exclusive'],
    'with a duplicate field': ['entry', 'shared', 'shared x=1 x=2'],
    'with a field that has no value': ['entry', 'shared', 'shared x'],
    'with a second ttl': ['entry', 'shared', 'shared ttl=999'],
    'with a second session': ['entry', 'shared', 'shared session=none'],
  };
  for (const [name, [rule, held, wanted]] of Object.entries(beside)) {
    test(`is rejected ${name}`, async () => {
      const [one, two] = await attempts([victim, held], [thief, wanted]);
      const locked = await createLockWith([one]);
      await expectRejectedBy(rule, thief, locked, grantTo(locked, two));
      // An invalid entry cannot be added to the queue either.
      if (rule !== 'entry') return;
      const joined = await patch(thief, locked, { [queueKey(two)]: two.text });
      await expectRejected(locked, joined, 'entry');
    });
  }

  test.each<[string, (late: Attempt) => Attempt]>([
    ['with an entry of a newer version', (late) => rewritten(late, 'v=1', 'v=2')],
    ['with an invalid attempt id', (late) => ({ ...late, id: 'Thief' })],
    ...['3601', '2147483647', '0', '-1', '15s'].map((ttl): [string, (late: Attempt) => Attempt] => [
      `with a ttl of ${ttl}, which no session has`,
      (late) => rewritten(late, 'ttl=120', `ttl=${ttl}`),
    ]),
  ])('is rejected %s', async (_, change) => {
    const [one, two] = await attempts(reads(victim), reads(thief));
    const locked = await createLockWith([one]);
    await expectRejectedBy('entry', thief, locked, grantTo(locked, change(two)));
  });

  test('is rejected if the new holder overtakes a waiting writer', async () => {
    const [reader, writer, late] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await createLockWith([reader], [writer]);
    await expectRejectedBy('grant', thief, locked, grantTo(locked, late));
  });

  test('is rejected if the same write removes a waiting writer from the queue', async () => {
    const [reader, writer, late] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await createLockWith([reader], [writer]);
    const change = { ...grantTo(locked, late), [queueKey(writer)]: null };
    await expectRejectedWhileAlive(thief, locked, change);
    // Removing the writer is also rejected if the attacker already holds the lock as a reader.
    const again = await attempt(thief, 'shared');
    const both = await createLockWith([reader, late], [writer]);
    const second = { ...grantTo(both, again), [queueKey(writer)]: null };
    await expectRejectedBy('settle', thief, both, second);
  });

  test('is rejected if the write adds another pod as a holder', async () => {
    const [reader, own, others] = await attempts(reads(victim), reads(thief), reads(other));
    const locked = await createLockWith([reader]);
    await expectRejectedBy('grant', thief, locked, grantTo(locked, others));
    await expectRejectedBy('grant', thief, locked, grantTo(locked, own, others));
  });

  test('is rejected with a fencing token that is too high, missing or duplicated', async () => {
    const [reader, late] = await attempts(reads(victim), reads(thief));
    const locked = await createLockWith([reader]);
    const text = holding(late, locked);
    for (const fence of [' fence=99999999', '', ' fence=1 fence=2']) {
      const change = { [holderKey(late)]: text.replace(/ fence=[0-9]+/, fence) };
      const rule = fence.split('=').length > 2 ? 'entry' : 'fence';
      await expectRejectedBy(rule, thief, locked, change);
    }
  });

  test("is rejected if the write changes another holder's entry, except to add that holder's fencing token", async () => {
    const [reader, late] = await attempts(reads(victim), reads(thief));
    const locked = await createLockWith([reader]);
    const key = holderKey(reader);
    const text = locked.metadata.annotations?.[key] ?? '';
    const changes: Record<string, string> = {
      holder: text.replace('mode=shared', 'mode=exclusive'),
      fence: `${text} fence=99999999`,
    };
    for (const [rule, changed] of Object.entries(changes)) {
      const change = { ...grantTo(locked, late), [key]: changed };
      await expectRejectedBy(rule, thief, locked, change);
    }
    const stamped = { [key]: `${text} fence=${locked.metadata.resourceVersion ?? ''}` };
    accepted(await put(thief, locked, { ...grantTo(locked, late), ...stamped }));
  });

  test('is rejected if holderIdentity does not name the session of a holder', async () => {
    const [reader, late] = await attempts(reads(victim), reads(thief));
    const locked = await createLockWith([reader]);
    for (const holderIdentity of ['', 'somebody +1']) {
      const answer = await put(thief, locked, grantTo(locked, late), { holderIdentity });
      await expectRejected(locked, answer, 'spec');
    }
    const both = await createLockWith([reader, late]);
    for (const holderIdentity of ['', 'thief']) {
      await expectRejected(both, await put(thief, both, {}, { holderIdentity }));
    }
  });

  test('is rejected if the pod is already listed as a holder of the lock 32 times', async () => {
    const readers = await Promise.all(Array.from({ length: 33 }, () => attempt(thief, 'shared')));
    const [first, ...rest] = readers;
    if (!first) throw new Error('nobody');
    const last = rest.pop();
    const locked = await createLockWith([first, ...rest]);
    if (last) await expectRejectedBy('full', thief, locked, grantTo(locked, last));
  });
});

describe('the creator of a lock', () => {
  test.each([
    ['in two modes', 'shared mode=exclusive'],
    ['in an unknown mode', 'intent'],
    ['with more permits than the total', permits(2, 1)],
  ])('cannot hold the lock %s', async (_, mode) => {
    const { text } = await attempt(thief, mode);
    const annotations = { 'holder.leasehold.dev/a-1': text };
    expect(rejectingRule(await thief.send('POST', '', lock(annotations)))).toBe('entry');
  });

  test('cannot set its own fencing token or the permit limit', async () => {
    const { text } = await attempt(thief, permits(1, 3));
    for (const annotations of [
      { 'holder.leasehold.dev/a-1': `${text} fence=99999999` },
      { 'holder.leasehold.dev/a-1': text, 'leasehold.dev/permits': 'limit=300 stated=3' },
    ]) {
      expect(rejectingRule(await thief.send('POST', '', lock(annotations)))).toBe('principal');
    }
  });
});

describe('granting a held lock to waiters', () => {
  test('is allowed for all compatible waiters at the head of the queue in one write', async () => {
    const [reader, writer, one, two] = await attempts(
      reads(victim),
      writes(other),
      reads(thief),
      reads(other),
    );
    const locked = await createLockWith([reader], [writer, one, two]);
    // The waiting writer leaves the queue, so the readers behind it can be granted the lock.
    const left = accepted(await patch(other, locked, { [queueKey(writer)]: null }));
    const settled = accepted(await put(thief, left, grantTo(left, one, two)));
    expect(Object.keys(settled.metadata.annotations ?? {})).toHaveLength(3);
  });

  test('follows the old `seen` of a waiter that has joined late, by a conditional patch', async () => {
    const [reader, late, queued] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await createLockWith([reader], [queued]);
    const { name, uid, resourceVersion } = locked.metadata;
    const annotations = { [queueKey(late)]: late.text };
    const join = { metadata: { uid, resourceVersion, annotations } };
    const joined = accepted(await other.merge(name, join));
    expect((await other.merge(name, join)).status).toBe(409);
    await expectRejectedBy('order', thief, joined, grantTo(joined, queued));
  });

  test('is rejected if the write skips or removes an earlier waiter', async () => {
    const [reader, writer, late] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await createLockWith([reader], [writer, late]);
    await expectRejectedBy('order', thief, locked, grantTo(locked, late));
    const change = { ...grantTo(locked, late), [queueKey(writer)]: null };
    await expectRejectedWhileAlive(thief, locked, change);
  });

  test("is rejected if the waiter's mode conflicts with a holder, regardless of who sends the write", async () => {
    const [reader, writer] = await attempts(reads(victim), writes(thief));
    const locked = await createLockWith([reader], [writer]);
    for (const by of [thief, victim]) {
      await expectRejectedBy('exclusive', by, locked, grantTo(locked, writer));
    }
  });

  test('is rejected if the semaphore would exceed its permit limit', async () => {
    const [held, waits] = await attempts([victim, permits(2, 3)], [thief, permits(2, 3)]);
    const locked = await createLockWith([held], [waits]);
    await expectRejectedBy('permits', thief, locked, grantTo(locked, waits));
  });

  test.each([
    [
      "if it changes the waiter's mode",
      (text: string) => text.replace('mode=exclusive', 'mode=shared'),
    ],
    ["if it adds a weight to the waiter's entry", (text: string) => `${text} weight=1`],
  ])('is rejected %s', async (_, changed) => {
    const [reader, waits] = await attempts(reads(victim), writes(thief));
    const locked = await createLockWith([reader], [waits]);
    const change = {
      [queueKey(waits)]: null,
      [holderKey(waits)]: changed(holding(waits, locked)),
    };
    expect(['grant', 'exclusive']).toContain(rejectingRule(await put(thief, locked, change)));
    expect(await guarded.read(locked.metadata.name)).toEqual(locked);
  });
});

describe("a waiter's queue entry", () => {
  test('cannot be replaced by an existing or a new holder', async () => {
    const [own, waits] = await attempts(reads(thief), reads(victim));
    const locked = await createLockWith([own], [waits]);
    const change = { [queueKey(waits)]: own.text };
    await expectRejectedBy('queue', thief, locked, change);
    const late = await attempt(other, 'shared');
    const entering = { ...change, ...grantTo(locked, late) };
    expect(['queue', 'principal', 'grant']).toContain(
      rejectingRule(await put(other, locked, entering)),
    );
    expect(await guarded.read(locked.metadata.name)).toEqual(locked);
  });

  test('cannot be removed by a holder that uses the same attempt id as the waiter', async () => {
    const [own, waits] = await attempts(reads(thief), reads(victim));
    const locked = await createLockWith([{ ...own, id: waits.id }], [waits]);
    const change = { [queueKey(waits)]: null };
    await expectRejectedWhileAlive(thief, locked, change);
  });
});

describe('the permit limit of a semaphore', () => {
  test('cannot be changed without the RBAC verb `steal`', async () => {
    const [held, waits] = await attempts([thief, permits(3, 3)], [thief, permits(1, 3)]);
    const locked = await createLockWith([held], [waits]);
    const more = { 'leasehold.dev/permits': 'limit=300 stated=3' };
    await expectRejected(locked, await patch(thief, locked, more), 'annotations');
    await expectRejectedBy('annotations', thief, locked, more);
    const granting = { ...grantTo(locked, waits), ...more };
    await expectRejectedBy('permits', thief, locked, granting);
    const small = await resized(locked, 'limit=3 stated=3');
    for (const text of ['limit=300 stated=3', null]) {
      const change = { 'leasehold.dev/permits': text, ...grantTo(small, waits) };
      const answer = await put(thief, small, change);
      expect(['permits', 'annotations']).toContain(rejectingRule(answer));
      expect(await guarded.read(small.metadata.name)).toEqual(small);
    }
  });

  test('is the lowest among the holders, and rises when that holder has left', async () => {
    const [high, low, third, fourth] = await attempts(
      [victim, permits(1, 6)],
      [other, permits(1, 3)],
      [thief, permits(1, 5)],
      [thief, permits(3, 5)],
    );
    const one = await createLockWith([high]);
    const two = accepted(await put(other, one, grantTo(one, low)));
    await expectRejectedBy('permits', thief, two, grantTo(two, fourth));
    const three = accepted(await put(thief, two, grantTo(two, third)));
    const left = accepted(await put(other, three, { [holderKey(low)]: null }));
    accepted(await put(thief, left, grantTo(left, fourth)));
  });

  test('is enforced after it is raised or lowered', async () => {
    const [held, second] = await attempts([victim, permits(2, 3)], [thief, permits(2, 3)]);
    const locked = await createLockWith([held]);
    const four = await resized(locked, 'limit=4 stated=3');
    const both = accepted(await put(thief, four, grantTo(four, second)));
    // After lowering the limit, current holders stay and can release, but no new holder is admitted.
    const one = await resized(both, 'limit=1 stated=3');
    const third = await attempt(thief, permits(1, 3));
    await expectRejectedBy('permits', thief, one, grantTo(one, third));
    const released = accepted(await put(victim, one, { [holderKey(held)]: null }));
    const again = await resized(released, 'limit=3 stated=3');
    accepted(await put(thief, again, grantTo(again, third)));
  });

  test.for([
    { stated: 4, limit: 6, first: 4, second: 6 },
    { stated: 4, limit: 6, first: 6, second: 4 },
    { stated: 6, limit: 4, first: 4, second: 6 },
    { stated: 6, limit: 4, first: 6, second: 4 },
  ])(
    'is shared by holders that state $first and $second after a resize to $limit',
    async ({ stated, limit, first, second }) => {
      const [held, fitting, tooLarge, stricter] = await attempts(
        [victim, permits(3, first)],
        [thief, permits(limit - 3, second)],
        [thief, permits(limit - 2, second)],
        [thief, permits(1, 3)],
      );
      const created = await createLockWith([held]);
      const locked = await resized(created, `limit=${limit} stated=${stated}`);
      await expectRejectedBy('permits', thief, locked, grantTo(locked, tooLarge));
      await expectRejectedBy('permits', thief, locked, grantTo(locked, stricter));
      accepted(await put(thief, locked, grantTo(locked, fitting)));
    },
  );

  test("is ignored if its annotation is malformed, or if the annotation's `stated` count differs from the holders' count", async () => {
    const [held, second] = await attempts([victim, permits(2, 3)], [thief, permits(2, 3)]);
    const locked = await createLockWith([held]);
    for (const text of ['limit=300 stated=30', 'limit=1e9 stated=3', 'limit=9000000 stated=3']) {
      const other_ = await resized(locked, text);
      await expectRejectedBy('permits', thief, other_, grantTo(other_, second));
    }
  });

  test('admits no holder when set to 0, even if no permits are in use', async () => {
    const held = await attempt(thief, permits(1, 3));
    const none = await resized(await createLockWith([held]), 'limit=0 stated=3');
    const empty = accepted(
      await put(thief, none, { [holderKey(held)]: null }, { holderIdentity: '' }),
    );
    const again = await attempt(thief, permits(1, 3));
    await expectRejectedBy('permits', thief, empty, grantTo(empty, again));
    // Deleting the Lease is rejected too, because that would reset the limit.
    await expectRejected(empty, await thief.send('DELETE', empty.metadata.name), 'delete');
    const one = await resized(empty, 'limit=1 stated=3');
    accepted(await put(thief, one, grantTo(one, again)));
  });

  test('cannot be reset by deleting the Lease, even by the only holder', async () => {
    const held = await attempt(thief, permits(1, 3));
    const changed = await resized(await createLockWith([held]), 'limit=1 stated=3');
    await expectRejected(changed, await thief.send('DELETE', changed.metadata.name), 'delete');
  });
});

describe('a handover that was decided before the latest join', () => {
  /** `victim` was granted the lock in this mode and `other` waits. `thief` joins after the version `read`. */
  async function afterJoin(mode: string) {
    const [first, holder, next, late] = await attempts(
      writes(other),
      [victim, mode],
      writes(other),
      writes(thief),
    );
    const created = await createLockWith([first], [holder]);
    const granted = accepted(
      await put(other, created, { [holderKey(first)]: null, ...grantTo(created, holder) }),
    );
    const read = accepted(await patch(other, granted, { [queueKey(next)]: next.text }));
    const locked = accepted(await patch(thief, read, { [queueKey(late)]: late.text }));
    const decidedOn = (version: Lease): Entries => ({
      [holderKey(holder)]: null,
      [queueKey(next)]: null,
      [holderKey(next)]: holding(next, version),
    });
    return { created, read, locked, decidedOn };
  }

  test("is accepted as the library's patch, with a token above the exclusive holder's", async () => {
    const record = parseRecord((await afterJoin('exclusive')).read);
    const settlement = settle(record, () => false, record.holders[0]?.id);
    const operations = handoverPatch(record, settlement, now());
    const contentType = 'application/json-patch+json';
    accepted(await victim.send('PATCH', record.lease.metadata.name, operations, { contentType }));
  });

  test("is rejected with the holder's own token, or one above the next version", async () => {
    const { created, locked, decidedOn } = await afterJoin('exclusive');
    const resourceVersion = String(BigInt(locked.metadata.resourceVersion ?? 0) + 1n);
    const future = { metadata: { ...locked.metadata, resourceVersion } };
    await expectRejectedBy('fence', victim, locked, decidedOn(created));
    await expectRejectedBy('fence', victim, locked, decidedOn(future));
  });

  test('is rejected from a reader, because other readers may have had higher tokens', async () => {
    const { read, locked, decidedOn } = await afterJoin('shared');
    await expectRejectedBy('fence', victim, locked, decidedOn(read));
  });
});

describe('a downgrade from writer to reader', () => {
  const asReader = (locked: Lease, { id }: Attempt): Record<string, string> => {
    const key = `holder.leasehold.dev/${id}`;
    const text = locked.metadata.annotations?.[key] ?? '';
    const fields = text.split(' ').filter((field) => !field.startsWith('mode='));
    return { [key]: [...fields, 'mode=shared'].join(' ') };
  };

  test('may grant the lock to the readers at the head of the queue in the same write', async () => {
    const [writer, one, last] = await attempts(writes(victim), reads(thief), writes(other));
    const locked = await createLockWith([writer], [one, last]);
    const change = { ...grantTo(locked, one), ...asReader(locked, writer) };
    const fenced = `${change[holderKey(writer)] as string} fence=${locked.metadata.resourceVersion ?? ''}`;
    accepted(await put(victim, locked, { ...change, [holderKey(writer)]: fenced }));
  });

  test('is rejected if a pod other than the holder sends the write', async () => {
    const [writer, waits] = await attempts(writes(victim), reads(thief));
    const locked = await createLockWith([writer], [waits]);
    const change = { ...grantTo(locked, waits), ...asReader(locked, writer) };
    await expectRejectedBy('holder', thief, locked, change);
    await expectRejectedBy('queue', thief, locked, asReader(locked, writer));
  });

  test("may change only the mode in the holder's entry", async () => {
    const writer = await attempt(victim, 'exclusive');
    const locked = await createLockWith([writer]);
    const { [holderKey(writer)]: text = '' } = asReader(locked, writer);
    for (const changed of [
      text.replace(/uid=\S+/, 'uid=none'),
      `${text} mode=exclusive`,
      `${text} x=1`,
    ]) {
      const answer = await put(victim, locked, { [holderKey(writer)]: changed });
      await expectRejected(locked, answer, 'holder');
    }
    const fenced = { [holderKey(writer)]: `${text} fence=99999999` };
    await expectRejectedBy('fence', victim, locked, fenced);
  });

  test.each(['shared', permits(1, 3)])(
    'is the only allowed mode change: a holder in mode %s cannot change its mode',
    async (mode) => {
      const held = await attempt(thief, mode);
      const locked = await createLockWith([held]);
      const text = locked.metadata.annotations?.[holderKey(held)] ?? '';
      for (const wanted of ['exclusive', 'shared', permits(3, 3), permits(1, 300)]) {
        const changed = text.replace(/mode=.* principal/, `mode=${wanted} principal`);
        if (changed === text) continue;
        const answer = await put(thief, locked, { [holderKey(held)]: changed });
        await expectRejected(locked, answer, 'holder');
      }
    },
  );

  test('cannot let a reader of the same pod overtake a waiting writer', async () => {
    const [writer, next, own] = await attempts(writes(thief), writes(victim), reads(thief));
    const locked = await createLockWith([writer], [next, own]);
    const change = { ...grantTo(locked, own), ...asReader(locked, writer) };
    await expectRejectedBy('order', thief, locked, change);
  });
});

describe('one of several holders', () => {
  /** Creates a lock with two holders, `victim` and `thief`, in the given modes, and one waiting writer. */
  async function aged(first: string, second: string) {
    const [lives, own, waits] = await attempts([victim, first], [thief, second], writes(other));
    const locked = await createLockWith([lives, own], [waits]);
    // Wait until the lock is old enough that the guard checks the holder's session.
    await untilSessionChecked(other, locked, { [holderKey(lives)]: null });
    return { lives, own, waits, locked };
  }

  test('can be removed by other pods only after its session has ended, without affecting the other holder', async () => {
    const { lives, own, waits, locked } = await aged('shared', 'shared');
    const takes = { [holderKey(lives)]: null };
    for (const by of [thief, other]) {
      await expectRejectedBy('settle', by, locked, takes);
    }
    // The attacker cannot remove the live holder by combining three changes in one write: the removal, releasing the
    // attacker's own lock, and granting the lock to the waiter.
    const left = { ...takes, [holderKey(own)]: null, ...grantTo(locked, waits) };
    const answer = await put(thief, locked, left, { holderIdentity: waits.session.metadata.name });
    await expectRejected(locked, answer, 'settle');
    await end(lives);
    const { name } = own.session.metadata;
    const settled = await until(() => put(other, locked, takes, { holderIdentity: name }), isDone);
    expect(settled.body.metadata.annotations).toHaveProperty([holderKey(own)]);
    // The waiting writer cannot be granted the lock while the other reader holds it.
    const grant = grantTo(settled.body, waits);
    await expectRejected(settled.body, await put(other, settled.body, grant), 'exclusive');
  });

  test('given an ended session, can be removed by the other holder in the write that hands the lock over', async () => {
    const { lives: dies, own, waits, locked } = await aged(permits(1, 2), permits(1, 2));
    await end(dies);
    const change = {
      [holderKey(dies)]: null,
      [holderKey(own)]: null,
      ...grantTo(locked, waits),
    };
    const { name } = waits.session.metadata;
    await until(() => put(thief, locked, change, { holderIdentity: name }), isDone);
  });

  test('cannot delete the Lease while the lock has other holders or waiters', async () => {
    const [one, two] = await attempts(reads(victim), reads(thief));
    const both = await createLockWith([one, two]);
    await expectRejected(both, await thief.send('DELETE', both.metadata.name), 'delete');
    const [own, waits] = await attempts(reads(thief), writes(victim));
    const awaited = await createLockWith([own], [waits]);
    await expectRejected(awaited, await thief.send('DELETE', awaited.metadata.name), 'delete');
  });
});

test('a lock that already has incompatible holders lets them release, but admits no new holder', async () => {
  const [one, two, three] = await attempts(writes(victim), reads(thief), reads(other));
  const annotations = { [holderKey(one)]: one.text, [holderKey(two)]: two.text };
  const spec = heldSpec(one.session.metadata.name, NEVER_EXPIRES);
  const wrong = await guarded.force(lock(annotations, { spec }));
  await expectRejectedBy('exclusive', other, wrong, grantTo(wrong, three));
  accepted(await put(thief, wrong, { [holderKey(two)]: null }));
});

test("granting a lock that has 60 holders and 60 waiters stays within the guard's CEL cost budget", async () => {
  const reader = await attempt(victim, 'shared');
  const readers = Array.from({ length: 60 }, (_, index) => ({
    ...reader,
    id: `r-${index + 1}`,
    text: `${reader.text} x=${'y'.repeat(150)}`,
  }));
  const waiting = readers.map((one) => ({ ...one, id: `q${one.id}` }));
  const entries = [
    ...readers.map((one) => [holderKey(one), one.text]),
    ...waiting.map((one) => [queueKey(one), one.text]),
  ];
  const annotations = Object.fromEntries(entries) as Record<string, string>;
  const full = await guarded.force(lock(annotations));
  accepted(await put(thief, full, grantTo(full, ...waiting)));
});
