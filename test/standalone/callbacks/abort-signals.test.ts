import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { firstAbort } from '../../../src/util/abort.ts';

test('firstAbort removes its listeners from the signals that were not aborted', async () => {
  const [lasting, brief] = [new AbortController(), new AbortController()];
  const over = firstAbort(lasting.signal, brief.signal);
  brief.abort();
  await over;
  expect(getEventListeners(lasting.signal, 'abort')).toEqual([]);
});
