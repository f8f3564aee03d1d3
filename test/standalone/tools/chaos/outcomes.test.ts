import { expect, test } from 'vitest';
import { history, rules } from '../../../cluster/chaos/recorded.ts';

/** Runs the history checker on one lock call that ends with this outcome. Returns the names of the violated rules. */
function found(how: string, outcome: string, detail = ''): string[] {
  return rules([
    history('w0.1', [
      { type: 'wait', at: 1_000, call: 1, lock: 'a', how },
      { type: 'unheld', at: 1_100, call: 1, outcome, detail },
    ]),
  ]);
}

test('the checker reports a call that fails with an unexpected error code', () => {
  expect(found('patient', 'API_UNREACHABLE')).toEqual(['error']);
  expect(found('timeout', 'TIMEOUT')).toEqual([]);
});

test('the checker accepts HTTP 429 from tryAcquire, but not HTTP 422', () => {
  const refused = 'cannot create lock a: the API server refused';
  expect(found('try', 'API_ERROR', `${refused} (429: Too many requests)`)).toEqual([]);
  expect(found('try', 'API_ERROR', `${refused} (422 Invalid: no)`)).toEqual(['error']);
});
