import { describe, expect, it } from 'vitest';
import { deadlockLines } from '../../../src/admin/commands/ls/listing.ts';
import { WAITS_ANNOTATION, type Lease } from '../../../src/protocol/lease.ts';
import { formatWaits, type WaitKind } from '../../../src/protocol/waits.ts';
import { deadlocksIn } from '../../../src/inspect/deadlocks.ts';
import { ago, entry, lease, snapshotOf, session as sessionLease } from '../support/leases.ts';

/**
 * Describes a session that waits for the lock `lock` and holds the lock `holds`. Lock names have the form
 * `namespace/name`.
 */
interface PublishedWait {
  readonly kind: WaitKind;
  readonly lock: string;
  readonly holds: string;
}

const attemptOf = (process: string, lock: string): string =>
  `${process}-${lock.charCodeAt(lock.length - 1)}`;

/** Builds the session Lease `<process>-0`. Its annotation lists the locks that the process is waiting for. */
function session(
  process: string,
  namespace = 'ns',
  published: readonly PublishedWait[] = [],
  renewed = 3,
) {
  const name = `${process}-0`;
  const waits = published.map(({ kind, lock, holds }, index) => {
    const [where = '', behind = ''] = lock.split('/');
    const its = { namespace: where, lock: behind, behind: attemptOf(process, lock) };
    return { number: index + 1, kind, ...its, keeps: [attemptOf(process, holds)] };
  });
  const annotations = waits.length === 0 ? {} : { [WAITS_ANNOTATION]: formatWaits(waits) };
  return sessionLease(name, renewed, { namespace, uid: `${name}/${namespace}`, annotations });
}

function lock(path: string, holder: string, waiter: string): Lease {
  const [namespace = '', name = ''] = path.split('/');
  const of = (process: string): string =>
    entry(`${process}-0`, { uid: `${process}-0/${namespace}`, seen: 1, since: ago(65) });
  const annotations = {
    [`holder.leasehold.dev/${attemptOf(holder, path)}`]: of(holder),
    [`queue.leasehold.dev/${attemptOf(waiter, path)}`]: of(waiter),
  };
  return lease(name, { namespace, labels: { 'leasehold.dev/role': 'lock' }, annotations });
}

const found = (...leases: readonly Lease[]) => deadlocksIn(snapshotOf(...leases));

const LOCKS = [lock('ns/x', 'a', 'b'), lock('ns/y', 'b', 'a')];
const ofA = (kind: WaitKind): PublishedWait => ({ kind, lock: 'ns/y', holds: 'ns/x' });
const ofB = (kind: WaitKind): PublishedWait => ({ kind, lock: 'ns/x', holds: 'ns/y' });

describe('ls --deadlocks', () => {
  it.each<[string, readonly PublishedWait[], readonly PublishedWait[]]>([
    ['certain', [ofA('yields')], [ofB('awaited')]],
    ['likely', [ofA('yields')], [ofB('inside')]],
    ['possible', [ofA('yields')], []],
    ['possible', [], []],
  ])('classifies a deadlock as %s', (proof, a, b) => {
    const [deadlock, ...others] = found(...LOCKS, session('a', 'ns', a), session('b', 'ns', b));
    expect(others).toEqual([]);
    expect(deadlock?.proof).toBe(proof);
    expect(deadlock?.members.map(({ process }) => process).toSorted()).toEqual(['a', 'b']);
    expect(deadlock?.members.find(({ process }) => process === 'a')).toMatchObject({
      holds: { namespace: 'ns', name: 'x', lease: 'x' },
      waitsFor: { namespace: 'ns', name: 'y', lease: 'y' },
      attempt: 'a-121',
      waitedSeconds: 65,
    });
  });

  it('ignores processes whose session is missing or overdue', () => {
    const a = session('a', 'ns', [ofA('yields')]);
    expect(found(...LOCKS, a)).toEqual([]);
    expect(found(...LOCKS, a, session('b', 'ns', [ofB('yields')], 20))).toEqual([]);
  });

  it('finds a deadlock across namespaces', () => {
    const all = found(
      lock('ns/x', 'a', 'b'),
      lock('other/y', 'b', 'a'),
      session('a', 'other'),
      session('b'),
      session('a', 'ns', [{ kind: 'awaited', lock: 'other/y', holds: 'ns/x' }]),
      session('b', 'other', [{ kind: 'yields', lock: 'ns/x', holds: 'other/y' }]),
    );
    expect(all.map(({ proof }) => proof)).toEqual(['certain']);
    const lines = [...deadlockLines(all, { namespaces: true, wide: true })];
    expect(lines[0]).toMatch(
      /^DEADLOCK +PROOF +SESSION +HOLDS +WAITS FOR +WAITED +PROCESS +ATTEMPT/,
    );
    expect(lines).toHaveLength(3);
    expect(lines.join('\n')).toMatch(/^1 +certain +a-0 +ns\/x +other\/y +65s +a +a-121/m);
  });
});
