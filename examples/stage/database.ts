import { readFile } from 'node:fs/promises';
import { Client } from 'pg';
import { startPostgres } from '../../harness/databases/postgres.ts';
import type { Stage } from './stage.ts';

const MAX_ATTEMPTS = 400;
const RETRY_DELAY_MS = 50;

/** A PostgreSQL server started for the example, and a connection for inspecting its data. */
export interface Database {
  readonly url: string;
  readonly client: Client;
  /** Runs the statements of a file. */
  run(file: URL): Promise<void>;
}

/** @throws Error if PostgreSQL is not installed */
export async function startDatabase(stage: Stage): Promise<Database> {
  const { port } = stage.use(await startPostgres());
  const url = `postgres://postgres@127.0.0.1:${String(port)}/postgres`;
  const client = await connected(url);
  stage.use({ [Symbol.asyncDispose]: () => client.end() });
  return {
    url,
    client,
    run: async (file) => {
      await client.query(await readFile(file, 'utf8'));
    },
  };
}

/** Connects to PostgreSQL with retries, because a server that was just started does not accept connections yet. */
async function connected(url: string): Promise<Client> {
  for (let tries = 1; ; tries += 1) {
    const client = new Client({ connectionString: url });
    try {
      await client.connect();
      return client;
    } catch (error) {
      if (tries === MAX_ATTEMPTS) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
    }
  }
}
