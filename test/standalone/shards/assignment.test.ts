import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { assign, maxPerMember } from '../../../src/primitives/shards/assign.ts';
import { forAll } from '../fuzz/budget.ts';

const idOf = (number: number): string =>
  `${((number * 0x9e37_79b1) >>> 0).toString(16).padStart(8, '0')}-1`;
const membersOf = (count: number, from = 1): string[] =>
  Array.from({ length: count }, (_, index) => idOf(from + index));

const members = fc.uniqueArray(
  fc
    .tuple(fc.nat(0xffff_ffff), fc.integer({ min: 1, max: 9 }))
    .map(([suffix, counter]) => `${suffix.toString(16).padStart(8, '0')}-${counter}`),
  { minLength: 1, maxLength: 30 },
);
const shards = fc.integer({ min: 1, max: 400 });

/** The number of shards of each member. */
function loadsOf(owners: readonly string[]): Map<string, number> {
  const loads = new Map<string, number>();
  for (const owner of owners) loads.set(owner, (loads.get(owner) ?? 0) + 1);
  return loads;
}

/** Counts the shards that moved between two `staying` members. `before` and `after` list the owner of each shard. */
function countMovedShards(
  staying: readonly string[],
  before: readonly string[],
  after: readonly string[],
) {
  return before.filter(
    (owner, shard) =>
      owner !== after[shard] && staying.includes(owner) && staying.includes(after[shard] ?? ''),
  ).length;
}

describe('the assignment of shards', () => {
  it(
    'gives each shard to a member, regardless of the order of the members',
    { tags: 'long' },
    async () => {
      await forAll(100, [members, shards, fc.nat()], (ids, count, seed) => {
        const owners = assign(ids, count);
        expect(owners).toHaveLength(count);
        expect(owners.every((owner) => ids.includes(owner))).toBe(true);
        const turned = [...ids.slice(seed % ids.length), ...ids.slice(0, seed % ids.length)];
        expect(assign(turned.reverse(), count)).toEqual(owners);
      });
    },
  );

  it('gives each member at most 120 % of the average shard count, or the rounded-up average if that is larger', async () => {
    await forAll(100, [members, shards], (ids, count) => {
      const max = Math.max(...loadsOf(assign(ids, count)).values());
      expect(max).toBeLessThanOrEqual(maxPerMember(ids.length, count));
      // This checks `max <= 1.2 * average` (at most 20 % above the average) with integers, to avoid floating-point
      // errors.
      const isWithin = 5 * max * ids.length <= 6 * count;
      expect(isWithin || max === Math.ceil(count / ids.length)).toBe(true);
    });
  });

  it('is empty if there are no members', () => {
    expect(assign([], 3)).toEqual([]);
  });

  it('is the same in every leasehold version, because members with different versions run side by side', () => {
    const owners = assign(['1f9a3c21-1', 'c01dbe77-4', '0000ffff-2'], 12);
    expect(owners.map((id) => id.slice(0, 1)).join('')).toBe('00ccc111010c');
  });

  it('moves the shards of a leaving member, and almost no others', { tags: 'long' }, () => {
    let others = 0;
    let max = 0;
    for (let round = 0; round < 40; round += 1) {
      const ids = membersOf(20, 1 + round * 20);
      const before = assign(ids, 1_000);
      const staying = ids.filter((_, index) => index !== round % 20);
      const moved = countMovedShards(staying, before, assign(staying, 1_000));
      others += moved;
      max = Math.max(max, moved);
    }
    // When a member leaves, shards rarely move between the remaining members. On average, fewer than one of the 1,000
    // shards moves that way.
    expect(others / 40).toBeLessThan(1);
    expect(max).toBeLessThanOrEqual(5);
  });

  it(
    'gives a joining member its share, and moves almost no shards between the others',
    { tags: 'long' },
    () => {
      for (let round = 0; round < 20; round += 1) {
        const ids = membersOf(21, 1 + round * 21);
        const before = assign(ids.slice(1), 1_000);
        const after = assign(ids, 1_000);
        const taken = after.filter((owner) => owner === ids[0]).length;
        expect(taken).toBeLessThanOrEqual(1.2 * (1_000 / 21));
        expect(taken).toBeGreaterThan(0.6 * (1_000 / 21));
        expect(countMovedShards(ids.slice(1), before, after)).toBeLessThanOrEqual(5);
      }
    },
  );
});
