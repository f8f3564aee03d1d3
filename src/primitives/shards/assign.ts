import { builtins } from '../../util/builtins.ts';

/**
 * A member gets at most this factor times the average number of shards per member. If the rounded-up average is higher,
 * that number is the limit.
 */
const MAX_LOAD_FACTOR = 1.2;

/**
 * Assigns each shard to a member. The result depends only on the set of members, not on their order. So processes that
 * know the same members agree without communicating.
 *
 * This is consistent hashing with bounded loads (Mirrokni, Thorup and Zadimoghaddam, "Consistent Hashing with Bounded
 * Loads", 2016), with rendezvous hashing instead of a ring. Each member ranks all shards, and each shard goes to the
 * member that ranks it highest. A member that exceeds its bound passes its lowest-ranked shards to the next best
 * member.
 *
 * A member's ranking is a random permutation of the shards, rather than an independent hash per shard. So all members
 * have equally many high ranks, which halves the initial imbalance. Few shards then have to be passed on because of the
 * bound. When a member joins or leaves, only those few shards can move between the other members.
 *
 * @param members - unique member ids
 * @param count - the number of shards
 * @returns the member id for each shard; empty if there are no members
 */
export function assign(members: readonly string[], count: number): readonly string[] {
  if (members.length === 0) return [];
  const ids = [...members].sort();
  const ranks = ids.map((id) => ranksOf(id, count));
  const maxShards = maxPerMember(ids.length, count);
  const held = ids.map((): number[] => []);
  const rankOf = (member: number, shard: number): number => ranks[member]?.[shard] ?? 0;
  // The shards that are not assigned yet. `refused` lists the members that could not take the shard, being at capacity.
  const unassigned = Array.from({ length: count }, (_, shard) => ({
    shard,
    refused: new Set<number>(),
  }));
  const rejections = unassigned.map(({ refused: rejected }) => rejected);
  for (let next = unassigned.pop(); next; next = unassigned.pop()) {
    const { shard, refused: rejected } = next;
    let best = -1;
    for (let member = 0; member < ids.length; member += 1) {
      if (rejected.has(member)) continue;
      if (best === -1 || rankOf(member, shard) > rankOf(best, shard)) best = member;
    }
    const memberShards = held[best];
    // The bounds leave room for all shards, so this cannot happen.
    if (!memberShards)
      throw new Error('internal error: every group member has reached its shard limit');
    memberShards.push(shard);
    if (memberShards.length <= maxShards) continue;
    const worst = memberShards.reduce((a, b) => (rankOf(best, a) < rankOf(best, b) ? a : b));
    memberShards.splice(memberShards.indexOf(worst), 1);
    const rejectedBy = rejections[worst] ?? new Set();
    rejectedBy.add(best);
    unassigned.push({ shard: worst, refused: rejectedBy });
  }
  const owners = new Array<string>(count);
  for (const [member, memberShards] of held.entries()) {
    for (const shard of memberShards) owners[shard] = ids[member] ?? '';
  }
  return owners;
}

/**
 * The maximum number of shards per member: `MAX_LOAD_FACTOR` times the average, but at least enough to assign all
 * shards.
 */
export function maxPerMember(members: number, count: number): number {
  return Math.max(Math.ceil(count / members), Math.floor((MAX_LOAD_FACTOR * count) / members));
}

/**
 * A member's rank for each shard: the shard's position in a random permutation seeded with the member's id, plus a
 * random fraction that breaks ties between members.
 */
function ranksOf(id: string, count: number): Float64Array {
  const random = randomOf(id);
  const order = Uint32Array.from({ length: count }, (_, shard) => shard);
  for (let last = count - 1; last > 0; last -= 1) {
    const other = Math.floor(random() * (last + 1));
    const swapped = order[last] ?? 0;
    order[last] = order[other] ?? 0;
    order[other] = swapped;
  }
  return Float64Array.from(order, (place) => place + random());
}

/** Random numbers from 0 to 1 by the generator sfc32 (Chris Doty-Humphrey), seeded with the SHA-256 of the text. */
function randomOf(text: string): () => number {
  const seed = builtins.crypto.createHash('sha256').update(text).digest();
  let [a, b, c, d] = [0, 4, 8, 12].map((at) => seed.readInt32LE(at)) as [
    number,
    number,
    number,
    number,
  ];
  return () => {
    const sum = (((a + b) | 0) + d) | 0;
    d = (d + 1) | 0;
    a = b ^ (b >>> 9);
    b = (c + (c << 3)) | 0;
    c = (c << 21) | (c >>> 11);
    c = (c + sum) | 0;
    return (sum >>> 0) / 0x1_0000_0000;
  };
}
