// @module-tag long
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { collectGarbage } from '../../../harness/util/collected.ts';
import { LeaseholdError } from '../../../src/util/errors.ts';
import { CallbackScope } from '../../../src/callbacks/callback-scope.ts';

function nestedScope() {
  const outer = new CallbackScope({ valid: true });
  const loseAndCollect = async (): Promise<void> => {
    outer.abort(new LeaseholdError('LOST', 'the lock was lost'));
    await setImmediate();
    collectGarbage();
  };
  return { scope: new CallbackScope({ valid: true }, [outer]), loseAndCollect };
}

it('a nested signal without listeners shows an abort after a garbage collection', async () => {
  const { scope, loseAndCollect } = nestedScope();
  const { signal } = scope;
  await loseAndCollect();
  expect(signal.aborted).toBe(true);
});

it("a callback's AbortSignal.any() of a nested signal shows an abort after a garbage collection", async () => {
  const { scope, loseAndCollect } = nestedScope();
  const hasAborted = await scope.run(async () => {
    const combined = AbortSignal.any([scope.signal]);
    await loseAndCollect();
    return combined.aborted;
  });
  expect(hasAborted).toBe(true);
});
