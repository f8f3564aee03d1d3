import { expect, test } from 'vitest';
import { figuresOf } from '../../../cluster/chaos/figures.ts';
import type { Sharing, Line } from '../../../cluster/chaos/history.ts';
import { fenceOf, history, hold, read } from '../../../cluster/chaos/recorded.ts';
import { READ_WRITE_LOCK } from '../../../cluster/chaos/wanted.ts';

const READING: Sharing = { mode: 'shared' };

/** Returns a copy of the history lines, with every lock name replaced by the name of the read-write lock. */
function ofCatalogue(lines: readonly Line[]): Line[] {
  return lines.map((line) => ('lock' in line ? { ...line, lock: READ_WRITE_LOCK } : line));
}

test('the statistics count calls, acquisitions and concurrent readers for each lock mode', () => {
  const writer = history(
    'w0.1',
    hold(1, 9, 900, 3_000, 950),
    ofCatalogue([
      ...hold(2, 10, 1_000, 3_000, 1_100),
      { type: 'wait', at: 1_100, call: 3, lock: '', how: 'downgrade', beside: READING },
      {
        type: 'held',
        at: 1_110,
        call: 3,
        lock: '',
        until: 3_000,
        beside: READING,
        fence: fenceOf(10),
      },
    ]),
  );
  const reader = history(
    'w1.1',
    ofCatalogue([
      ...hold(1, 11, 1_120, 3_000, 1_200, READING),
      { type: 'wait', at: 1_210, call: 2, lock: '', how: 'try', beside: READING },
      { type: 'unheld', at: 1_220, call: 2, outcome: 'TAKEN' },
    ]),
  );
  const { modes, handoffs } = figuresOf(read([writer, reader]).checker);
  expect(modes).toEqual({
    lock: { calls: 1, holds: 1 },
    write: { calls: 1, holds: 1 },
    read: { calls: 2, holds: 1, beside: 1 },
    downgraded: { calls: 1, holds: 1, beside: 0 },
    permit: { calls: 0, holds: 0, beside: 0 },
    term: { calls: 0, holds: 0 },
  });
  expect(handoffs).toBe(0);
});

test('the statistics count a handover from a reader to a writer in another process, but no handovers between semaphore holders', () => {
  const permit: Sharing = { mode: 'permit', weight: 1, limit: 4 };
  const reader = history('w0.1', hold(1, 10, 1_000, 3_000, 1_100, READING));
  const writer = history('w1.1', hold(1, 11, 1_200, 3_000, 1_300));
  const one = history('w0.1', hold(1, 10, 1_000, 3_000, 1_100, permit));
  const other = history('w1.1', hold(1, 11, 1_200, 3_000, 1_300, permit));
  expect(figuresOf(read([reader, writer]).checker).handoffs).toBe(1);
  expect(figuresOf(read([one, other]).checker).handoffs).toBe(0);
});
