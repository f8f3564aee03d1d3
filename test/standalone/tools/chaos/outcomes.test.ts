import { expect, test } from 'vitest';
import { history, rules } from '../../../cluster/chaos/recorded.ts';

/** What is found of a call that ends without a hold. */
function found(how: string, outcome: string, detail = ''): string[] {
  return rules([
    history('w0.1', [
      { type: 'wait', at: 1_000, call: 1, lock: 'a', how },
      { type: 'unheld', at: 1_100, call: 1, outcome, detail },
    ]),
  ]);
}

test('an outcome that no caller should see is found', () => {
  expect(found('patient', 'API_UNREACHABLE')).toEqual(['error']);
  expect(found('timeout', 'TIMEOUT')).toEqual([]);
});

test('a try is told that the API server is busy, and of no other refusal', () => {
  const refused = 'cannot create lock a: the API server refused';
  expect(found('try', 'API_ERROR', `${refused} (429: Too many requests)`)).toEqual([]);
  expect(found('try', 'API_ERROR', `${refused} (422 Invalid: no)`)).toEqual(['error']);
});
