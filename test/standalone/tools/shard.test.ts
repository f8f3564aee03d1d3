import { expect, test } from 'vitest';
import { shardOf } from '../../support/shard.ts';

const ITEMS = ['a', 'b', 'c', 'd', 'e'];

test('each item is in exactly one shard', () => {
  expect(shardOf(ITEMS, '1/1')).toEqual(ITEMS);
  const shards = ['1/3', '2/3', '3/3'].map((shard) => shardOf(ITEMS, shard).join(''));
  expect(shards).toEqual(['ad', 'be', 'c']);
});

test.each(['', '1', '0/2', '3/2', '1/0', '1/2/3'])('rejects the shard "%s"', (shard) => {
  expect(() => shardOf(ITEMS, shard)).toThrow('must be INDEX/COUNT');
});

test('rejects an empty shard', () => {
  expect(() => shardOf(ITEMS, '6/6')).toThrow('shard 6/6 is empty');
});
