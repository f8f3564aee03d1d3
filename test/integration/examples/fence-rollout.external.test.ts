import { expect, it } from 'vitest';
import { startPostgres } from '../../../harness/databases/postgres.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { needs, POSTGRES } from '../../support/conditions.ts';
import { grantsOfGuide, GUIDE, pipe, script, uninstallStatements } from './fence-scripts.ts';
import { clientOptions, findMariadb, findMysql, startServer } from './mysql-servers.ts';

type Dialect = 'postgres' | 'mysql';
/** Runs the command-line client of a database with these further arguments, and throws at the first error. */
type Client = (user: 'owner' | 'app', input: string, ...args: readonly string[]) => string;

const TITLE =
  "the fencing guide, followed by the schema's owner, keeps the application's own user writing";

needs(POSTGRES).describe('PostgreSQL', () => {
  it(TITLE, async () => {
    await using server = await startPostgres();
    const options = [
      '--host=127.0.0.1',
      `--port=${server.port}`,
      '--tuples-only',
      '--set=ON_ERROR_STOP=1',
    ];
    const setup = 'CREATE USER owner; CREATE USER app; CREATE DATABASE shop OWNER owner;';
    pipe('psql', [...options, '--username=postgres'], setup);
    await expectSafeRollout('postgres', (user, input, ...args) =>
      pipe('psql', [...options, `--username=${user}`, ...args], input),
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
      const run = (user: string, input: string, ...args: readonly string[]): string => {
        const options = [...clientOptions(server.port, user), '--skip-column-names'];
        return pipe(installation.client, [...options, ...args], input);
      };
      run(
        'root',
        `CREATE DATABASE shop; CREATE USER owner, app; GRANT ALL ON shop.* TO owner WITH GRANT OPTION;`,
      );
      // Only MySQL has a binary log by default.
      if (name === 'MySQL') run('root', findInStep(3, /SET GLOBAL [^`]+/)[0]);
      await expectSafeRollout('mysql', run);
    });
  });
}

async function expectSafeRollout(dialect: Dialect, client: Client): Promise<void> {
  const sql = (text: string): string => client('app', text, 'shop');
  const asOwner = (text: string): string => client('owner', text, 'shop');
  const oldCode = (): string => sql('UPDATE prices SET price = 2');
  const newCode = (token: string): string => sql(transactionOf(dialect).replace('81240', token));
  const price = (): string => sql('SELECT price FROM prices');
  const runCommandOf = async (step: number): Promise<string> => {
    const command = new RegExp(`\\$ leasehold fence (${dialect}.*) \\| \\w+ (.*shop)`);
    const [, args = '', clientArgs = ''] = findInStep(step, command);
    const text = await script(...args.split(' '));
    client('owner', text, ...clientArgs.split(' '));
    return text;
  };
  asOwner(`CREATE TABLE prices (price int); INSERT INTO prices VALUES (1);
    GRANT SELECT, UPDATE ON prices TO app`);

  // The new code cannot go first.
  expect(() => newCode('20')).toThrow(/leasehold.* does not exist|denied .*leasehold_fence/);
  await runCommandOf(1);
  asOwner(grantsOfGuide(dialect === 'postgres' ? 'PostgreSQL' : 'MySQL'));
  oldCode();
  expect(price()).toBe('2');

  // Step 2: both versions write, and the new one is already fenced.
  newCode('20');
  expect(price()).toBe('17');
  oldCode();
  expect(() => newCode('19')).toThrow('stale fencing token 19');
  expect(price()).toBe('2');

  // Step 3, and then the two scripts again, as after an upgrade of leasehold.
  let lastScript = '';
  for (const step of [3, 1, 3]) {
    lastScript = await runCommandOf(step);
    expect(() => newCode('19')).toThrow('stale fencing token 19');
    newCode('20');
    expect(oldCode).toThrow('has shown no fencing token');
    expect(price()).toBe('17');
  }

  // During a rollback, both versions write again.
  const [, comment = ''] = findInStep(3, /"(.+?)"/);
  asOwner(uninstallStatements(lastScript.slice(lastScript.indexOf(comment))));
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
  if (!match) throw new Error(`step ${step} of ${GUIDE} does not match ${String(pattern)}`);
  return match;
}
