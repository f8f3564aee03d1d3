import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WorkQueue } from '../../../examples/controller/work-queue.ts';
import { readPage } from '../../../harness/docs/tables.ts';

test('the controller guide prints main.ts unchanged', () => {
  expect(readPage('examples/controller/README.md')).toContain(
    readPage('examples/controller/main.ts'),
  );
});

/** Returns a queue whose handler is processing the key `a`, until the test settles `running`. */
async function busyQueue() {
  const term = new AbortController();
  const running = Promise.withResolvers<undefined>();
  const started: string[] = [];
  const queue = new WorkQueue(term.signal, (key) => {
    started.push(key);
    return running.promise;
  });
  queue.add('a');
  await setImmediate();
  return { term, running, started, queue };
}

test('the example queue merges queued keys, and repeats a key that changes during its reconcile', async () => {
  const { running, started, queue } = await busyQueue();
  for (const key of ['b', 'a', 'b', 'a']) queue.add(key);
  await setImmediate();
  expect(started).toEqual(['a']);
  running.resolve(undefined);
  await queue.idle();
  expect(started).toEqual(['a', 'b', 'a']);
});

test('after the term, the example queue waits for the running reconcile and starts no other', async () => {
  const { term, running, started, queue } = await busyQueue();
  queue.add('b');
  term.abort();
  expect(await Promise.race([queue.idle(), setImmediate('busy')])).toBe('busy');
  running.resolve(undefined);
  await queue.idle();
  expect(started).toEqual(['a']);
});

test('the example queue keeps one retry for a failing key, until the term ends', async () => {
  const { term, running, started, queue } = await busyQueue();
  using logged = vi.spyOn(console, 'error').mockReturnValue();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  queue.add('a');
  running.reject(new Error('unavailable'));
  await queue.idle();
  expect(vi.getTimerCount()).toBe(1);
  await vi.runOnlyPendingTimersAsync();
  term.abort();
  await vi.runAllTimersAsync();
  expect(started).toEqual(['a', 'a', 'a']);
  expect(logged).toHaveBeenCalledTimes(3);
});
