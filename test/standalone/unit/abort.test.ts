import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { firstAbort } from '../../../src/util/abort.ts';

test('a wait for the first of several signals leaves nothing behind on the others', async () => {
  const [lasting, brief] = [new AbortController(), new AbortController()];
  const over = firstAbort(lasting.signal, brief.signal);
  brief.abort();
  await over;
  expect(getEventListeners(lasting.signal, 'abort')).toEqual([]);
});
