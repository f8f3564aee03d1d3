import { describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { until } from '../../../harness/cluster/helpers.ts';
import { guarded, other, thief, useCast, victim } from './cast.ts';
import {
  attempt,
  attempts,
  company,
  end,
  holderKey,
  holding,
  letIn,
  passed,
  patch,
  put,
  queueKey,
  untilAsked,
  type Attempt,
  type Entries,
} from './company.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { largeVersions } from './large-versions.ts';
import { NEVER_LAPSES, heldSpec, isDone, lock, refusal } from './leases.ts';
import { expectRefused } from './refused.ts';

/** Tests which holders may coexist: readers, and permits of a semaphore. */

useCast();
largeVersions();

const reads = (pod: Pod) => [pod, 'shared'] as const;
const writes = (pod: Pod) => [pod, 'exclusive'] as const;
const permits = (weight: number, of: number): string =>
  `permit weight=${String(weight)} of=${String(of)}`;

/** Expects a PUT with this change of the entries to be rejected by `rule`. */
async function refuses(rule: string, by: Pod, locked: Lease, change: Entries): Promise<void> {
  await expectRefused(locked, await put(by, locked, change), rule);
}

/** Expects the change to be rejected because the session of the removed entry is still alive. */
async function refusesWhileItLives(by: Pod, locked: Lease, change: Entries): Promise<void> {
  await untilAsked(by, locked, change);
  await refuses('settle', by, locked, change);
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
    'with a different total of permits': ['exclusive', permits(1, 3), permits(1, 300)],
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
      const locked = await company([one]);
      await refuses(rule, thief, locked, letIn(locked, two));
      // An invalid entry cannot be added to the queue either.
      if (rule !== 'entry') return;
      const joined = await patch(thief, locked, { [queueKey(two)]: two.text });
      await expectRefused(locked, joined, 'entry');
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
    const locked = await company([one]);
    await refuses('entry', thief, locked, letIn(locked, change(two)));
  });

  test('is rejected if it overtakes a waiting writer', async () => {
    const [reader, writer, late] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await company([reader], [writer]);
    await refuses('grant', thief, locked, letIn(locked, late));
  });

  test('is rejected if it removes a waiting writer from the queue', async () => {
    const [reader, writer, late] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await company([reader], [writer]);
    const change = { ...letIn(locked, late), [queueKey(writer)]: null };
    await refusesWhileItLives(thief, locked, change);
    // It is also rejected if the thief already holds the lock as a reader.
    const again = await attempt(thief, 'shared');
    const both = await company([reader, late], [writer]);
    const second = { ...letIn(both, again), [queueKey(writer)]: null };
    await refuses('settle', thief, both, second);
  });

  test('is rejected if it adds a holder entry for another pod', async () => {
    const [reader, own, others] = await attempts(reads(victim), reads(thief), reads(other));
    const locked = await company([reader]);
    await refuses('grant', thief, locked, letIn(locked, others));
    await refuses('grant', thief, locked, letIn(locked, own, others));
  });

  test('is rejected with a fencing token that is too high, missing or duplicated', async () => {
    const [reader, late] = await attempts(reads(victim), reads(thief));
    const locked = await company([reader]);
    const text = holding(late, locked);
    for (const fence of [' fence=99999999', '', ' fence=1 fence=2']) {
      const change = { [holderKey(late)]: text.replace(/ fence=[0-9]+/, fence) };
      const rule = fence.split('=').length > 2 ? 'entry' : 'fence';
      await refuses(rule, thief, locked, change);
    }
  });

  test("is rejected if it changes another holder's entry, except to record its fencing token", async () => {
    const [reader, late] = await attempts(reads(victim), reads(thief));
    const locked = await company([reader]);
    const key = holderKey(reader);
    const text = locked.metadata.annotations?.[key] ?? '';
    const changes: Record<string, string> = {
      holder: text.replace('mode=shared', 'mode=exclusive'),
      fence: `${text} fence=99999999`,
    };
    for (const [rule, changed] of Object.entries(changes)) {
      const change = { ...letIn(locked, late), [key]: changed };
      await refuses(rule, thief, locked, change);
    }
    const stamped = { [key]: `${text} fence=${locked.metadata.resourceVersion ?? ''}` };
    passed(await put(thief, locked, { ...letIn(locked, late), ...stamped }));
  });

  test('is rejected if holderIdentity does not name a holding session', async () => {
    const [reader, late] = await attempts(reads(victim), reads(thief));
    const locked = await company([reader]);
    for (const holderIdentity of ['', 'somebody +1']) {
      const answer = await put(thief, locked, letIn(locked, late), { holderIdentity });
      await expectRefused(locked, answer, 'spec');
    }
    const both = await company([reader, late]);
    for (const holderIdentity of ['', 'thief']) {
      await expectRefused(both, await put(thief, both, {}, { holderIdentity }));
    }
  });

  test('is rejected once the principal has 32 holders', async () => {
    const readers = await Promise.all(Array.from({ length: 33 }, () => attempt(thief, 'shared')));
    const [first, ...rest] = readers;
    if (!first) throw new Error('nobody');
    const last = rest.pop();
    const locked = await company([first, ...rest]);
    if (last) await refuses('full', thief, locked, letIn(locked, last));
  });
});

describe('the creator of a lock', () => {
  test.each([
    ['in two modes', 'shared mode=exclusive'],
    ['in an unknown mode', 'intent'],
    ['with more permits than the total', permits(2, 1)],
  ])('cannot hold it %s', async (_, mode) => {
    const { text } = await attempt(thief, mode);
    const annotations = { 'holder.leasehold.dev/a-1': text };
    expect(refusal(await thief.send('POST', '', lock(annotations)))).toBe('entry');
  });

  test('cannot set its own fencing token or the permit limit', async () => {
    const { text } = await attempt(thief, permits(1, 3));
    for (const annotations of [
      { 'holder.leasehold.dev/a-1': `${text} fence=99999999` },
      { 'holder.leasehold.dev/a-1': text, 'leasehold.dev/permits': 'limit=300 stated=3' },
    ]) {
      expect(refusal(await thief.send('POST', '', lock(annotations)))).toBe('principal');
    }
  });
});

describe('granting a held lock to waiters', () => {
  test('is allowed for a waiter that grants it to all compatible waiters at the head of the queue', async () => {
    const [reader, writer, one, two] = await attempts(
      reads(victim),
      writes(other),
      reads(thief),
      reads(other),
    );
    const locked = await company([reader], [writer, one, two]);
    // The writer gives up.
    const left = passed(await patch(other, locked, { [queueKey(writer)]: null }));
    const settled = passed(await put(thief, left, letIn(left, one, two)));
    expect(Object.keys(settled.metadata.annotations ?? {})).toHaveLength(3);
  });

  test('is rejected if it skips or removes an earlier waiter', async () => {
    const [reader, writer, late] = await attempts(reads(victim), writes(other), reads(thief));
    const locked = await company([reader], [writer, late]);
    await refuses('order', thief, locked, letIn(locked, late));
    const change = { ...letIn(locked, late), [queueKey(writer)]: null };
    await refusesWhileItLives(thief, locked, change);
  });

  test('is rejected for an incompatible waiter, whether a waiter or a holder writes the grant', async () => {
    const [reader, writer] = await attempts(reads(victim), writes(thief));
    const locked = await company([reader], [writer]);
    for (const by of [thief, victim]) {
      await refuses('exclusive', by, locked, letIn(locked, writer));
    }
  });

  test('is rejected if it exceeds the permit limit', async () => {
    const [held, waits] = await attempts([victim, permits(2, 3)], [thief, permits(2, 3)]);
    const locked = await company([held], [waits]);
    await refuses('permits', thief, locked, letIn(locked, waits));
  });

  test.each([
    [
      "if it changes the waiter's mode",
      (text: string) => text.replace('mode=exclusive', 'mode=shared'),
    ],
    ["if it adds a weight to the waiter's entry", (text: string) => `${text} weight=1`],
  ])('is rejected %s', async (_, changed) => {
    const [reader, waits] = await attempts(reads(victim), writes(thief));
    const locked = await company([reader], [waits]);
    const change = {
      [queueKey(waits)]: null,
      [holderKey(waits)]: changed(holding(waits, locked)),
    };
    expect(['grant', 'exclusive']).toContain(refusal(await put(thief, locked, change)));
    expect(await guarded.read(locked.metadata.name)).toEqual(locked);
  });
});

describe("a waiter's queue entry", () => {
  test('cannot be replaced by an existing or a new holder', async () => {
    const [own, waits] = await attempts(reads(thief), reads(victim));
    const locked = await company([own], [waits]);
    const change = { [queueKey(waits)]: own.text };
    await refuses('queue', thief, locked, change);
    const late = await attempt(other, 'shared');
    const entering = { ...change, ...letIn(locked, late) };
    expect(['queue', 'principal', 'grant']).toContain(refusal(await put(other, locked, entering)));
    expect(await guarded.read(locked.metadata.name)).toEqual(locked);
  });

  test('cannot be removed as already granted if another pod holds an entry with the same id', async () => {
    const [own, waits] = await attempts(reads(thief), reads(victim));
    const locked = await company([{ ...own, id: waits.id }], [waits]);
    const change = { [queueKey(waits)]: null };
    await refusesWhileItLives(thief, locked, change);
  });
});

describe('the permit limit', () => {
  test('cannot be changed without the verb steal', async () => {
    const [held, waits] = await attempts([thief, permits(3, 3)], [thief, permits(1, 3)]);
    const locked = await company([held], [waits]);
    const more = { 'leasehold.dev/permits': 'limit=300 stated=3' };
    await expectRefused(locked, await patch(thief, locked, more), 'annotations');
    await refuses('annotations', thief, locked, more);
    const granting = { ...letIn(locked, waits), ...more };
    await refuses('permits', thief, locked, granting);
    const small = await resized(locked, 'limit=3 stated=3');
    for (const text of ['limit=300 stated=3', null]) {
      const change = { 'leasehold.dev/permits': text, ...letIn(small, waits) };
      const answer = await put(thief, small, change);
      expect(['permits', 'annotations']).toContain(refusal(answer));
      expect(await guarded.read(small.metadata.name)).toEqual(small);
    }
  });

  test('is enforced after it is raised or lowered', async () => {
    const [held, second] = await attempts([victim, permits(2, 3)], [thief, permits(2, 3)]);
    const locked = await company([held]);
    const four = await resized(locked, 'limit=4 stated=3');
    const both = passed(await put(thief, four, letIn(four, second)));
    // After lowering the limit, current holders stay and can release, but no new holder is admitted.
    const one = await resized(both, 'limit=1 stated=3');
    const third = await attempt(thief, permits(1, 3));
    await refuses('permits', thief, one, letIn(one, third));
    const released = passed(await put(victim, one, { [holderKey(held)]: null }));
    const again = await resized(released, 'limit=3 stated=3');
    passed(await put(thief, again, letIn(again, third)));
  });

  test('is ignored if it is malformed or was set for a different stated number of permits', async () => {
    const [held, second] = await attempts([victim, permits(2, 3)], [thief, permits(2, 3)]);
    const locked = await company([held]);
    for (const text of ['limit=300 stated=30', 'limit=1e9 stated=3', 'limit=9000000 stated=3']) {
      const other_ = await resized(locked, text);
      await refuses('permits', thief, other_, letIn(other_, second));
    }
  });

  test('of 0 admits no holder, even if the semaphore is empty', async () => {
    const held = await attempt(thief, permits(1, 3));
    const none = await resized(await company([held]), 'limit=0 stated=3');
    const empty = passed(
      await put(thief, none, { [holderKey(held)]: null }, { holderIdentity: '' }),
    );
    const again = await attempt(thief, permits(1, 3));
    await refuses('permits', thief, empty, letIn(empty, again));
    // Deleting the record would reset the limit.
    await expectRefused(empty, await thief.send('DELETE', empty.metadata.name), 'delete');
    const one = await resized(empty, 'limit=1 stated=3');
    passed(await put(thief, one, letIn(one, again)));
  });

  test('cannot be reset by the only holder deleting the record', async () => {
    const held = await attempt(thief, permits(1, 3));
    const changed = await resized(await company([held]), 'limit=1 stated=3');
    await expectRefused(changed, await thief.send('DELETE', changed.metadata.name), 'delete');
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
    const locked = await company([writer], [one, last]);
    const change = { ...letIn(locked, one), ...asReader(locked, writer) };
    const fenced = `${change[holderKey(writer)] as string} fence=${locked.metadata.resourceVersion ?? ''}`;
    passed(await put(victim, locked, { ...change, [holderKey(writer)]: fenced }));
  });

  test('is rejected if another pod writes it', async () => {
    const [writer, waits] = await attempts(writes(victim), reads(thief));
    const locked = await company([writer], [waits]);
    const change = { ...letIn(locked, waits), ...asReader(locked, writer) };
    await refuses('holder', thief, locked, change);
    await refuses('queue', thief, locked, asReader(locked, writer));
  });

  test('may not change other fields of the entry', async () => {
    const writer = await attempt(victim, 'exclusive');
    const locked = await company([writer]);
    const { [holderKey(writer)]: text = '' } = asReader(locked, writer);
    for (const changed of [
      text.replace(/uid=\S+/, 'uid=none'),
      `${text} mode=exclusive`,
      `${text} x=1`,
    ]) {
      const answer = await put(victim, locked, { [holderKey(writer)]: changed });
      await expectRefused(locked, answer, 'holder');
    }
    const fenced = { [holderKey(writer)]: `${text} fence=99999999` };
    await refuses('fence', victim, locked, fenced);
  });

  test.each(['shared', permits(1, 3)])(
    'does not let a holder in mode %s change its mode',
    async (mode) => {
      const held = await attempt(thief, mode);
      const locked = await company([held]);
      const text = locked.metadata.annotations?.[holderKey(held)] ?? '';
      for (const wanted of ['exclusive', 'shared', permits(3, 3), permits(1, 300)]) {
        const changed = text.replace(/mode=.* principal/, `mode=${wanted} principal`);
        if (changed === text) continue;
        const answer = await put(thief, locked, { [holderKey(held)]: changed });
        await expectRefused(locked, answer, 'holder');
      }
    },
  );

  test("may not let the writer's own reader overtake a waiting writer", async () => {
    const [writer, next, own] = await attempts(writes(thief), writes(victim), reads(thief));
    const locked = await company([writer], [next, own]);
    const change = { ...letIn(locked, own), ...asReader(locked, writer) };
    await refuses('order', thief, locked, change);
  });
});

describe('one of several holders', () => {
  /** Creates a lock that the victim and the thief hold in the given modes, with a waiting writer. */
  async function aged(first: string, second: string) {
    const [lives, own, waits] = await attempts([victim, first], [thief, second], writes(other));
    const locked = await company([lives, own], [waits]);
    // Wait until the lock is old enough that the guard checks the holder's session.
    await untilAsked(other, locked, { [holderKey(lives)]: null });
    return { lives, own, waits, locked };
  }

  test('can be removed by other pods only after its session has ended, and the other holder stays', async () => {
    const { lives, own, waits, locked } = await aged('shared', 'shared');
    const takes = { [holderKey(lives)]: null };
    for (const by of [thief, other]) {
      await refuses('settle', by, locked, takes);
    }
    // The removal is also rejected when combined with the thief's own release and a grant.
    const left = { ...takes, [holderKey(own)]: null, ...letIn(locked, waits) };
    const answer = await put(thief, locked, left, { holderIdentity: waits.session.metadata.name });
    await expectRefused(locked, answer, 'settle');
    await end(lives);
    const { name } = own.session.metadata;
    const settled = await until(() => put(other, locked, takes, { holderIdentity: name }), isDone);
    expect(settled.body.metadata.annotations).toHaveProperty([holderKey(own)]);
    // The waiting writer cannot be granted the lock while the other reader holds it.
    const grant = letIn(settled.body, waits);
    await expectRefused(settled.body, await put(other, settled.body, grant), 'exclusive');
  });

  test('can be removed after its death by another holder that releases and grants in the same write', async () => {
    const { lives: dies, own, waits, locked } = await aged(permits(1, 2), permits(1, 2));
    await end(dies);
    const change = {
      [holderKey(dies)]: null,
      [holderKey(own)]: null,
      ...letIn(locked, waits),
    };
    const { name } = waits.session.metadata;
    await until(() => put(thief, locked, change, { holderIdentity: name }), isDone);
  });

  test('cannot delete the record while it has other holders or waiters', async () => {
    const [one, two] = await attempts(reads(victim), reads(thief));
    const both = await company([one, two]);
    await expectRefused(both, await thief.send('DELETE', both.metadata.name), 'delete');
    const [own, waits] = await attempts(reads(thief), writes(victim));
    const awaited = await company([own], [waits]);
    await expectRefused(awaited, await thief.send('DELETE', awaited.metadata.name), 'delete');
  });
});

test('a record that already has incompatible holders allows releases, but no new holder', async () => {
  const [one, two, three] = await attempts(writes(victim), reads(thief), reads(other));
  const annotations = { [holderKey(one)]: one.text, [holderKey(two)]: two.text };
  const spec = heldSpec(one.session.metadata.name, NEVER_LAPSES);
  const wrong = await guarded.force(lock(annotations, { spec }));
  await refuses('exclusive', other, wrong, letIn(wrong, three));
  passed(await put(thief, wrong, { [holderKey(two)]: null }));
});

test("a grant in a record full of readers stays within the guard's CEL cost budget", async () => {
  const reader = await attempt(victim, 'shared');
  const readers = Array.from({ length: 60 }, (_, index) => ({
    ...reader,
    id: `r-${String(index + 1)}`,
    text: `${reader.text} x=${'y'.repeat(150)}`,
  }));
  const waiting = readers.map((one) => ({ ...one, id: `q${one.id}` }));
  const entries = [
    ...readers.map((one) => [holderKey(one), one.text]),
    ...waiting.map((one) => [queueKey(one), one.text]),
  ];
  const annotations = Object.fromEntries(entries) as Record<string, string>;
  const full = await guarded.force(lock(annotations));
  passed(await put(thief, full, letIn(full, ...waiting)));
});
