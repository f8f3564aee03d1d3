import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { Held } from 'leasehold';
import { Client, DatabaseError } from 'pg';

const CONFIG = fileURLToPath(new URL('prisma.config.ts', import.meta.url));
const NO_SUCH_TABLE = '42P01';
const CHECK_EVERY_MS = 100;

/**
 * Runs Prisma, and kills it only if the lock is lost. A shutdown keeps the lock until this function has returned, and
 * an interrupted migration needs a repair by hand.
 *
 * @throws the reason of the lock's signal if the migration was not started, or was interrupted
 */
export async function migrate(held: Held): Promise<void> {
  held.signal.throwIfAborted();
  const args = ['migrate', 'deploy', '--config', CONFIG];

  const prisma = spawn('node_modules/.bin/prisma', args, {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  // The signal aborts only once, so it cannot report a loss that follows a shutdown.
  const check = setInterval(() => held.valid || prisma.kill(), CHECK_EVERY_MS);
  const closed = once(prisma, 'close').finally(() => clearInterval(check));
  const [code] = (await closed) as [number | null];
  // Check the lock first: Prisma's exit code does not say that it was lost.
  if (!held.valid) held.signal.throwIfAborted();
  if (code !== 0) throw new Error('prisma migrate deploy has failed');
}

/** Whether Prisma has applied all migrations of this version of the application. */
export async function isMigrated(): Promise<boolean> {
  const files = await readdir(new URL('migrations', import.meta.url), { withFileTypes: true });
  const wanted = files.filter((file) => file.isDirectory()).map(({ name }) => name);
  const applied = await appliedMigrations();
  return wanted.every((name) => applied.has(name));
}

async function appliedMigrations(): Promise<ReadonlySet<string>> {
  const client = new Client({ connectionString: process.env.DATABASE_URL });
  await client.connect();
  try {
    const { rows } = await client.query<{ migration_name: string }>(
      'select migration_name from _prisma_migrations where finished_at is not null and rolled_back_at is null',
    );
    return new Set(rows.map((row) => row.migration_name));
  } catch (error) {
    if (error instanceof DatabaseError && error.code === NO_SUCH_TABLE) return new Set();
    throw error;
  } finally {
    await client.end();
  }
}
