/**
 * Returns the items of a shard such as `2/3`. Items are assigned round-robin, because neighbours have similar costs.
 *
 * @throws RangeError if the shard is malformed or empty, so that a run cannot pass without work.
 */
export function shardOf<T>(items: readonly T[], shard: string): T[] {
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(shard)?.slice(1).map(Number) ?? [];
  if (index < 1 || index > count)
    throw new RangeError(`--shard must be INDEX/COUNT, such as 1/2, not "${shard}"`);
  if (index > items.length) throw new RangeError(`shard ${shard} is empty`);
  return items.filter((_, position) => position % count === index - 1);
}
