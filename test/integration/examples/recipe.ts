import { readFile } from 'node:fs/promises';
import { Client } from 'pg';
import { afterAll, beforeAll } from 'vitest';
import { Stage } from '../../../examples/stage/stage.ts';
import type { Worker } from '../../../examples/stage/worker.ts';
import type { PeerServer } from '../../../harness/databases/peer-server.ts';
import { startPostgres } from '../../../harness/databases/postgres.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import type { QueryFault } from './query-fault.ts';

const EXAMPLES = new URL('../../../examples/', import.meta.url);
const QUERY_FAULT = new URL('query-fault.ts', import.meta.url).href;
/** A process that prints more lines is in an endless loop. Killing it fails the test without a timeout. */
const MAX_LINES = 500;

/** Starts one PostgreSQL server for the enclosing suite, and returns a function that sets up a recipe on it. */
export function useRecipes(): (name: string) => Promise<Recipe> {
  let postgres: PeerServer;
  beforeAll(async () => {
    postgres = await startPostgres();
  });
  afterAll(() => postgres[Symbol.asyncDispose]());
  return async (name) => new Recipe(name, await Stage.start(), postgres.port);
}

/** Runs the unchanged `main.ts` of a recipe, with its own API server and databases. */
export class Recipe implements AsyncDisposable {
  readonly environment: Record<string, string> = {};
  /** The output of all processes. */
  readonly lines: string[] = [];
  readonly #directory: URL;
  readonly #stage: Stage;
  readonly #server: string;

  constructor(name: string, stage: Stage, port: number) {
    this.#directory = new URL(`${name}/`, EXAMPLES);
    this.#stage = stage;
    this.#server = `postgres://postgres@127.0.0.1:${port}`;
  }

  /** Creates a database, whose URL the processes get in `variable`. */
  async database(schema?: string, variable = 'DATABASE_URL'): Promise<Client> {
    const name = crypto.randomUUID();
    const admin = await this.#connect('postgres');
    await admin.query(`create database "${name}"`);
    const client = await this.#connect(name);
    if (schema) await client.query(await readFile(new URL(schema, this.#directory), 'utf8'));
    this.environment[variable] = `${this.#server}/${name}`;
    return client;
  }

  /** Starts a process, and waits for its fault if it has one. */
  async start(name = 'pod', fault?: QueryFault): Promise<Worker> {
    const faulty = fault && {
      TTL: '2s',
      NODE_OPTIONS: `--import=${QUERY_FAULT}`,
      QUERY_FAULT: JSON.stringify(fault),
    };
    let printed = 0;
    const worker: Worker = await this.#stage.worker(name, {
      program: new URL('main.ts', this.#directory),
      environment: { TTL: LONG_TTL, ...faulty, ...this.environment },
      logsErrors: true,
      onLine: (line) => {
        this.lines.push(line);
        if (++printed === MAX_LINES) worker.signal('SIGKILL');
      },
    });
    if (fault) await worker.printed(/^FAULT$/);
    return worker;
  }

  /** Runs one process to its end. Rejects with its stderr if it fails. */
  async run(name?: string): Promise<void> {
    const worker = await this.start(name);
    await worker.finished;
    if (worker.count(/^/) >= MAX_LINES) throw new Error('the recipe is in an endless loop');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stage[Symbol.asyncDispose]();
  }

  async #connect(database: string): Promise<Client> {
    const client = new Client({ connectionString: `${this.#server}/${database}` });
    await client.connect();
    this.#stage.use({ [Symbol.asyncDispose]: () => client.end() });
    return client;
  }
}

/** Sets up the transfer recipe without transfers, and with 100 in each of `north/1`, `north/2`, `south/1` and `south/2`. */
export async function createBanks(recipe: Recipe): Promise<Record<'north' | 'south', Client>> {
  const create = async (name: string): Promise<Client> => {
    const bank = await recipe.database('bank.sql', `${name.toUpperCase()}_URL`);
    await bank.query('delete from transfer');
    await bank.query('update account set name = replace(name, current_database(), $1)', [name]);
    return bank;
  };
  return { north: await create('north'), south: await create('south') };
}

/** Returns the first column of a query's result. */
export async function column(database: Client, text: string): Promise<unknown[]> {
  const { rows } = await database.query<unknown[]>({ text, rowMode: 'array' });
  return rows.map(([value]) => value);
}
