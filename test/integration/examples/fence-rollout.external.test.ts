import { expect, it } from 'vitest';
import { startPostgres } from '../../../harness/databases/postgres.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { needs, POSTGRES } from '../../support/conditions.ts';
import { GUIDE, pipe, script, uninstallStatements } from './fence-scripts.ts';
import { clientOptions, findMariadb, findMysql, startServer } from './mysql-servers.ts';

type Dialect = 'postgres' | 'mysql';
/** Runs the command-line client of a database with these further arguments, and throws at the first error. */
type Client = (input: string, ...args: readonly string[]) => string;

const TITLE = 'the rollout in the fencing guide keeps old writers working until its last step';

needs(POSTGRES).describe('PostgreSQL', () => {
  it(TITLE, async () => {
    await using server = await startPostgres();
    const options = [
      '--host=127.0.0.1',
      `--port=${String(server.port)}`,
      '--username=postgres',
      '--tuples-only',
      '--set=ON_ERROR_STOP=1',
    ];
    await expectSafeRollout('postgres', (input, ...args) =>
      pipe('psql', [...options, ...args], input),
    );
  });
});

for (const [name, installation] of [
  ['MariaDB', findMariadb()],
  ['MySQL', findMysql()],
] as const) {
  const description = `${name} (see "Programs to install" in test/README.md)`;
  needs({ description, isMet: installation !== undefined }).describe(name, () => {
    if (!installation) return;
    it(TITLE, async () => {
      await using server = await startServer(installation);
      const options = [...clientOptions(server.port), '--skip-column-names'];
      await expectSafeRollout('mysql', (input, ...args) =>
        pipe(installation.client, [...options, ...args], input),
      );
    });
  });
}

async function expectSafeRollout(dialect: Dialect, client: Client): Promise<void> {
  const sql = (text: string): string => client(text, 'shop');
  const oldCode = (): string => sql('UPDATE prices SET price = 2');
  const newCode = (token: string): string => sql(transactionOf(dialect).replace('81240', token));
  const price = (): string => sql('SELECT price FROM prices');
  const runCommandOf = async (step: number): Promise<string> => {
    const command = new RegExp(`\\$ leasehold fence (${dialect}.*) \\| \\w+ (.*shop)`);
    const [, args = '', clientArgs = ''] = findInStep(step, command);
    const text = await script(...args.split(' '));
    client(text, ...clientArgs.split(' '));
    return text;
  };
  client('CREATE DATABASE shop');
  sql('CREATE TABLE prices (price int); INSERT INTO prices VALUES (1)');

  // The new code cannot go first.
  expect(() => newCode('20')).toThrow(/leasehold.* does not exist/);
  await runCommandOf(1);
  oldCode();
  expect(price()).toBe('2');

  // Step 2: both versions write, and the new one is already fenced.
  newCode('20');
  expect(price()).toBe('17');
  oldCode();
  expect(() => newCode('19')).toThrow('stale fencing token 19');
  expect(price()).toBe('2');

  const lastScript = await runCommandOf(3);
  expect(() => newCode('19')).toThrow('stale fencing token 19');
  newCode('20');
  expect(oldCode).toThrow('has shown no fencing token');
  expect(price()).toBe('17');

  // During a rollback, both versions write again.
  const [, comment = ''] = findInStep(3, /"(.+?)"/);
  sql(uninstallStatements(lastScript.slice(lastScript.indexOf(comment))));
  newCode('21');
  oldCode();
  expect(price()).toBe('2');
}

function transactionOf(dialect: Dialect): string {
  const [transaction] = findInStep(2, /BEGIN;.*COMMIT;/s);
  if (dialect === 'postgres') return transaction;
  return transaction.replace(/SELECT [^;]+/, findInStep(2, /CALL [^`]+/)[0]);
}

function findInStep(step: number, pattern: RegExp): RegExpExecArray {
  const match = pattern.exec(readPage(GUIDE).split(/^\d\. /m)[step] ?? '');
  if (!match) throw new Error(`step ${String(step)} of ${GUIDE} does not match ${String(pattern)}`);
  return match;
}
