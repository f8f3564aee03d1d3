import { join } from 'node:path';
import { findPackages } from '../../harness/packages/packages.ts';
import { startDatabase } from '../stage/database.ts';
import { say, type Stage } from '../stage/stage.ts';

const REPLICAS = ['replica-1', 'replica-2', 'replica-3'];

export async function play(stage: Stage): Promise<void> {
  const database = await startDatabase(stage);
  const project = await findPackages('prisma');
  const environment = {
    // prisma.config.ts is outside of that project, and imports its packages.
    NODE_PATH: join(project, 'node_modules'),
    DATABASE_URL: database.url,
    PORT: '0',
    // Stop Prisma from checking for updates and from leaving files in the temporary directory.
    CHECKPOINT_DISABLE: '1',
    JITI_FS_CACHE: 'false',
  };
  const replicas = await Promise.all(
    REPLICAS.map((name) =>
      stage.worker(name, {
        program: new URL('main.ts', import.meta.url),
        cwd: project,
        environment,
        onLine: (line) => say(`${name}  ${line}`),
      }),
    ),
  );
  await Promise.all(replicas.map((replica) => replica.printed(/^serves$/)));
  const { rows } = await database.client.query<{ migrations: number }>(
    'select count(*)::int as migrations from _prisma_migrations where finished_at is not null',
  );
  say(`${String(rows[0]?.migrations)} migrations were applied`);
}
