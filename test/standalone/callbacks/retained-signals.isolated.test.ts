import { setImmediate } from 'node:timers/promises';
import { afterAll, expect, it, vi } from 'vitest';
import { collectGarbage } from '../../../harness/util/collected.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';
import { CallbackScope } from '../../../src/callbacks/callback-scope.ts';

const LIMIT = 1_000;
const HELD = { valid: true };
const LOSS = new LeaseholdError('LOST', 'the term was lost');

const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
afterAll(() => warn.mockRestore());

/** A term, in which calls leave a listener that nothing else refers to. */
function startTerm() {
  const term = new CallbackScope(HELD);
  const aborted: number[] = [];
  const requests: WeakRef<object>[] = [];
  const call = <T>(work: (signal: AbortSignal) => T): Promise<T> => {
    const scope = new CallbackScope(HELD, [term]);
    return scope.run(() => work(scope.signal));
  };
  const listen = (signal: AbortSignal): (() => void) => {
    const request = { index: requests.length };
    const listener = (): void => void aborted.push(request.index);
    requests.push(new WeakRef(request));
    signal.addEventListener('abort', listener);
    return () => signal.removeEventListener('abort', listener);
  };
  const leak = async (count: number): Promise<void> => {
    for (let index = 0; index < count; index += 1) await call((signal) => void listen(signal));
  };
  return { term, aborted, requests, call, listen, leak };
}

async function collect(): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    await setImmediate();
    collectGarbage();
  }
}

it('listeners that are removed, also after their call, do not count towards the limit', async () => {
  const { term, aborted, call, listen, leak } = startTerm();
  const warnings = warn.mock.calls.length;
  for (let index = 0; index < 2 * LIMIT; index += 1) (await call(listen))();
  await leak(1);
  await collect();
  term.abort(LOSS);
  expect(aborted).toEqual([2 * LIMIT]);
  expect(warn).toHaveBeenCalledTimes(warnings);
});

it(
  'a term keeps only the first thousand finished calls with a listener, aborts them, and warns once',
  { tags: 'long' },
  async () => {
    const { term, aborted, requests, leak } = startTerm();
    await leak(3 * LIMIT);
    await collect();
    expect(requests.filter((request) => request.deref()).length).toBeLessThan(LIMIT + 10);
    term.abort(LOSS);
    expect(aborted.slice(0, LIMIT)).toEqual([...Array(LIMIT).keys()]);
    expect(warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('removeEventListener()'));
  },
);

it('beyond the limit, a running call and a signal that is still referenced abort with the term', async () => {
  const { term, aborted, call, listen, leak } = startTerm();
  await leak(LIMIT);
  const kept = await call((signal) => signal);
  // Only its listener keeps this call in memory.
  void call((signal) => new Promise(() => listen(signal)));
  await collect();
  term.abort(LOSS);
  expect(kept.reason).toBe(LOSS);
  expect(aborted).toContain(LIMIT);
});

it('beyond the limit, a call that throws aborts its own signal', async () => {
  const { call, leak } = startTerm();
  await leak(LIMIT);
  const signals: AbortSignal[] = [];
  const failing = call((signal) => {
    signals.push(signal);
    throw new Error('declined');
  });
  await expect(failing).rejects.toThrow('declined');
  expect(signals).toMatchObject([{ reason: { code: 'ABORTED' } }]);
});
