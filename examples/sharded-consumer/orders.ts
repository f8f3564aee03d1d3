import type { Pool } from 'pg';

/** Must match the number of shards in schema.sql. */
export const SHARDS = 8;

/** The owner of a shard, and the fencing token with which it acquired the shard. */
export interface Owner {
  readonly shard: number;
  readonly fence: bigint;
  readonly name: string;
}

/** Stores the fencing token. Earlier owners are rejected from now on, and later statements see all their writes. */
const ENTER = `
  insert into orders.shard values ($1, $2)
  on conflict (shard) do update set fence = $2 where shard.fence <= $2`;

const NEXT = `
  select id from orders.purchase where shard = $1 and not is_sent order by id limit 1`;

/** Marks an order as sent: atomically, at most once, and only for the latest owner. */
const SEND = `
  with owned as (
    select from orders.shard where shard = $1 and fence = $2 for update
  ), taken as (
    update orders.purchase set is_sent = true from owned where id = $3 and not is_sent
    returning customer
  ), counted as (
    update orders.customer set parcels = parcels + 1 from taken where name = taken.customer
    returning name, parcels
  )
  insert into orders.parcel select name, parcels, $3, $4 from counted`;

/** @returns false if a later owner has stored its fencing token */
export async function enter(database: Pool, { shard, fence }: Owner): Promise<boolean> {
  const { rowCount } = await database.query(ENTER, [shard, fence]);
  return rowCount === 1;
}

/** Returns the oldest unsent order of the shard, if there is one. */
export async function nextOrder(database: Pool, shard: number): Promise<number | undefined> {
  const { rows } = await database.query<{ id: number }>(NEXT, [shard]);
  return rows[0]?.id;
}

/** @returns false if nothing was written, because the shard has a later owner or the order is already sent */
export async function send(database: Pool, owner: Owner, order: number): Promise<boolean> {
  const { shard, fence, name } = owner;
  const { rowCount } = await database.query(SEND, [shard, fence, order, name]);
  return rowCount === 1;
}
