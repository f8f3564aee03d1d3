import { expect, test } from 'vitest';
import type { Fault } from '../../../cluster/chaos/history.ts';
import { RecoveryWatch } from '../../../cluster/chaos/recovery.ts';
import { WANTED } from '../../../cluster/chaos/wanted.ts';

const SINCE = 1_000;
const LIMIT = 27_000;

/** Every lock except `cold` was granted after `SINCE`. */
function withStuckLock(...stalls: Fault[]): RecoveryWatch {
  const watch = new RecoveryWatch(stalls, LIMIT);
  for (const [{ name }] of WANTED) watch.granted(name, name === 'cold' ? SINCE - 1 : SINCE + 1);
  return watch;
}

function stall(at: number, until: number): Fault {
  return { kind: 'machine-stall', target: 'machine', at, until };
}

test('recovery is confirmed once every lock is granted again, even if the machine stalled', () => {
  const watch = withStuckLock(stall(2_000, 4_000));
  expect(watch.state(SINCE, 5_000)).toBe('pending');
  watch.granted('cold', 5_000);
  expect(watch.state(SINCE, 5_000)).toBe('recovered');
});

test('a stuck lock extends the fault-free period beyond the recovery limit', () => {
  expect(withStuckLock().state(SINCE, SINCE + LIMIT)).toBe('pending');
  expect(withStuckLock().state(SINCE, SINCE + LIMIT + 1)).toBe('overdue');
});

test('a long stall restarts the wait for a stuck lock, but not forever', () => {
  expect(withStuckLock(stall(8_000, 9_000)).state(SINCE, 9_000 + LIMIT)).toBe('pending');
  expect(withStuckLock(stall(8_000, 99_000)).state(SINCE, 99_000)).toBe('overdue');
});
