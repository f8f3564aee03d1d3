import { expect, it } from 'vitest';
import { LeaseholdError } from '../../../src/util/errors.ts';

// The query makes the module load a second time.
const COPY = new URL('../../../src/util/errors.ts?copy', import.meta.url).href;

it('instanceof recognizes the errors of another copy of the package, and no others', async () => {
  const copy = (await import(COPY)) as { LeaseholdError: typeof LeaseholdError };
  expect(copy.LeaseholdError).not.toBe(LeaseholdError);
  expect(new copy.LeaseholdError('LOST', 'lost') instanceof LeaseholdError).toBe(true);
  expect(new Error('lost') instanceof LeaseholdError).toBe(false);
});

it("instanceof of an application's subclass accepts only that subclass", () => {
  class OwnError extends LeaseholdError {}
  expect(new OwnError('LOST', 'lost') instanceof OwnError).toBe(true);
  expect(new LeaseholdError('LOST', 'lost') instanceof OwnError).toBe(false);
});
