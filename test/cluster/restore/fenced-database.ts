import { Client, DatabaseError } from 'pg';
import { Program } from '../../../harness/process/program.ts';
import { runbookCommand } from './runbook.ts';

/** A PostgreSQL table that `leasehold fence` protects. Each row belongs to the lock that it names. */
export class FencedDatabase implements AsyncDisposable {
  readonly #client: Client;

  private constructor(client: Client) {
    this.#client = client;
  }

  /** Replaces the table and the tokens of an earlier scenario. */
  static async create(port: number): Promise<FencedDatabase> {
    const args = ['fence', 'postgres', '--table', 'writes', '--lock', '{name}'];
    const { output } = await Program.start(args, {}).finished;
    const client = new Client({ host: '127.0.0.1', port, user: 'postgres' });
    await client.connect();
    await client.query('DROP SCHEMA IF EXISTS leasehold CASCADE; DROP TABLE IF EXISTS writes');
    await client.query('CREATE TABLE writes (name text)');
    await client.query(output);
    return new FencedDatabase(client);
  }

  async write({
    name,
    fence,
  }: {
    readonly name: string;
    readonly fence: bigint;
  }): Promise<'accepted' | 'stale'> {
    await this.#client.query('BEGIN');
    try {
      await this.#client.query('SELECT leasehold.fence($1, $2::numeric)', [name, String(fence)]);
      await this.#client.query('INSERT INTO writes VALUES ($1)', [name]);
      await this.#client.query('COMMIT');
      return 'accepted';
    } catch (error) {
      await this.#client.query('ROLLBACK');
      if (error instanceof DatabaseError && error.message.startsWith('stale fencing token'))
        return 'stale';
      throw error;
    }
  }

  async resetTokens(): Promise<void> {
    await this.#client.query(runbookCommand('UPDATE'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.end();
  }
}
