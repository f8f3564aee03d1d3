import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { expectNoCrash, forAll } from '../fuzz/budget.ts';
import { FAULTS, harmTo, KINDS, type Program } from './nested-programs.ts';

expectNoCrash();

const level = fc.integer({ min: 0, max: 2 });
// Only callbacks of elections, jobs and shards can end the process, so they come up more often.
const kind = fc.constantFrom(...KINDS, 'election', 'election', 'job', 'shards');
const programs: fc.Arbitrary<Program> = fc.record({
  kinds: fc.tuple(kind, kind, kind),
  retries: fc.boolean(),
  swallows: fc.boolean(),
  requestMs: fc.constantFrom(700, 3_600_000),
  rivalLevel: level,
  limitedLevel: level,
  faultAfterMs: fc.integer({ min: 1_000, max: 6_000 }),
  pauseMs: fc.constantFrom(4_000, 14_000, 20_000),
});

it.each(FAULTS.flatMap((fault) => [15, 60].map((ttl) => ({ fault, ttl }))))(
  'correct nested programs with a TTL of $ttl s are not harmed by $fault',
  ({ fault, ttl }) =>
    forAll(25, [fc.noShrink(fc.noBias(programs))], async (program) => {
      if (fault === 'resignation') fc.pre(program.kinds.includes('election'));
      expect(await harmTo(program, fault, ttl)).toEqual([]);
    }),
);
