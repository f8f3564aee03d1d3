import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { candidateFields, candidateOf } from '../../../src/protocol/candidates.ts';
import { WAITS_ANNOTATION } from '../../../src/protocol/lease.ts';
import { formatMetadata, metadataOf } from '../../../src/protocol/metadata.ts';
import {
  formatResizing,
  isLimit,
  isPermits,
  parseResizing,
} from '../../../src/protocol/permits.ts';
import { formatWaits, waitsOf, type Wait } from '../../../src/protocol/waits.ts';
import { entryWith } from '../support/leases.ts';
import { forAll } from './budget.ts';
import { mangle, mangling } from './mangling.ts';

const text = fc.string({ unit: fc.nat({ max: 0xffff }).map((unit) => String.fromCharCode(unit)) });
const mangled = (whole: string, how: Parameters<typeof mangle>[1]): string =>
  mangle(Buffer.from(whole), how).toString();

describe('the identity and priority of a candidate in a lock entry', () => {
  const priority = fc.integer({ min: -1_000_000, max: 1_000_000 });

  it('are unchanged after formatting and parsing', () =>
    forAll(1_000, [text, priority], (identity, wanted) => {
      fc.pre(identity !== '');
      const entry = entryWith(candidateFields({ identity, priority: wanted }));
      expect(entry && candidateOf(entry)).toEqual({
        identity: identity.toWellFormed(),
        priority: wanted,
      });
    }));

  it('are either ignored or valid after arbitrary corruption', () =>
    forAll(2_000, [text, priority, mangling], (identity, wanted, how) => {
      const entry = entryWith(mangled(candidateFields({ identity, priority: wanted }), how));
      const candidate = entry && candidateOf(entry);
      if (!candidate) return;
      expect(candidate.identity).not.toBe('');
      expect(entry.text).toContain(`priority=${candidate.priority}`);
    }));
});

describe('the user metadata in a lock entry', () => {
  const value = fc.oneof(text, fc.double({ noNaN: true, noDefaultInfinity: true }), fc.boolean());
  const metadata = fc.dictionary(text, value, { maxKeys: 4 });
  const fits = (all: Parameters<typeof formatMetadata>[0]): string | undefined => {
    try {
      return formatMetadata(all);
    } catch {
      return undefined;
    }
  };

  it('is unchanged after formatting and parsing', () =>
    forAll(1_000, [metadata], (all) => {
      const data = fits(all);
      fc.pre(data !== undefined);
      const entry = entryWith(`data=${data}`);
      expect(entry && metadataOf(entry)).toEqual(JSON.parse(JSON.stringify(all)));
    }));

  it('is ignored or valid after arbitrary corruption', { tags: 'long' }, () =>
    forAll(2_000, [metadata, mangling], (all, how) => {
      const entry = entryWith(`data=${mangled(fits(all) ?? '{"a":1}', how)}`);
      const read = entry && metadataOf(entry);
      if (read) expect(fits(read)).toBeDefined();
    }),
  );
});

it('a permit count is unchanged after formatting and parsing, and a corrupted count is either ignored or valid', async () => {
  const number = fc.integer({ min: -1, max: 1_000_001 });
  await forAll(2_000, [number, number, mangling], (limit, stated, how) => {
    const written = formatResizing({ limit, stated });
    const isPossible = isLimit(limit) && isPermits(stated);
    expect(parseResizing(written)).toEqual(isPossible ? { limit, stated } : undefined);
    const read = parseResizing(mangled(written, how));
    if (read) expect(isLimit(read.limit) && isPermits(read.stated)).toBe(true);
  });
});

describe('the session annotation that lists awaited locks', { tags: 'long' }, () => {
  const name = fc.stringMatching(/^[a-z0-9][a-z0-9.-]{0,20}$/);
  const attempt = fc.stringMatching(/^[0-9a-f]{8}-[1-9][0-9]{0,3}$/);
  const wait = fc.record<Wait>({
    number: fc.integer({ min: 1, max: 1_000_000 }),
    kind: fc.constantFrom('inside', 'awaited', 'yields'),
    namespace: name,
    lock: name,
    behind: attempt,
    keeps: fc.array(attempt, { minLength: 1, maxLength: 4 }),
  });
  const read = (annotation: string): readonly Wait[] =>
    waitsOf({ metadata: { name: 's', annotations: { [WAITS_ANNOTATION]: annotation } } });

  it('is unchanged after formatting and parsing, even if it was parsed from corrupted text', () =>
    forAll(2_000, [fc.array(wait, { maxLength: 20 }), mangling], (all, how) => {
      expect(read(formatWaits(all))).toEqual(all);
      const left = read(mangled(formatWaits(all), how));
      expect(read(formatWaits(left))).toEqual(left);
      for (const { keeps } of left) expect(keeps).not.toContain('');
    }));
});
