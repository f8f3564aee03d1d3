import type { Pool, PoolClient } from 'pg';
import { MIGRATIONS } from './migrations.ts';

/** Whether the database has the schema that this version of the application needs. */
export async function isMigrated(database: Pool): Promise<boolean> {
  const { rows: tables } = await database.query("select to_regclass('migration') is null as none");
  if ((tables as { none: boolean }[])[0]?.none ?? true) return false;
  const { rows } = await database.query<{ version: number }>('select version from migration');
  return (rows[0]?.version ?? 0) >= MIGRATIONS.length;
}

/**
 * Applies the missing migrations step by step, with one transaction per step.
 *
 * @param signal - stops the migration after the current step; the next lock holder does the rest
 */
export async function migrate(database: Pool, fence: bigint, signal: AbortSignal): Promise<void> {
  await database.query(
    `create table if not exists migration (only_row bool primary key, version int, fence numeric(30))`,
  );
  await database.query(`insert into migration values (true, 0, 0) on conflict do nothing`);
  const client = await database.connect();
  // Ignore the event: if the database has closed the connection, the next query fails.
  client.on('error', () => undefined);
  try {
    while (await step(client, fence)) signal.throwIfAborted();
  } finally {
    // Destroy the connection, which also rolls back a failed transaction.
    client.release(true);
  }
}

/**
 * Runs the next migration step in one transaction.
 *
 * @returns whether there is more to do
 */
async function step(client: PoolClient, fence: bigint): Promise<boolean> {
  await client.query('begin');
  // Store the fencing token first in each transaction. Earlier lock holders can then change nothing, and a later holder
  // blocks on this row until the transaction ends.
  const { rows } = await client.query<{ version: number }>(
    'update migration set fence = $1 where fence <= $1 returning version',
    [fence],
  );
  const [at] = rows;
  if (!at) throw new Error('stale fencing token: if this persists, reset migration.fence');
  const migration = MIGRATIONS[at.version];
  if (migration) {
    console.log(`version ${String(at.version)}: ${migration.name}`);
    const isDone = await migration.run(client);
    if (isDone) await client.query('update migration set version = version + 1');
  }
  await client.query('commit');
  return migration !== undefined;
}
