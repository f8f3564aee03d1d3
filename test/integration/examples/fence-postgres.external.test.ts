import { Client, types } from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { PeerServer } from '../../../harness/databases/peer-server.ts';
import { startPostgres } from '../../../harness/databases/postgres.ts';
import { eventually } from '../../../harness/process/program.ts';
import { needs, POSTGRES } from '../../support/conditions.ts';
import {
  columnRecipe,
  grantsOfGuide,
  LARGE_TOKENS,
  pipe,
  releasedScript,
  uninstallStatements,
  script,
} from './fence-scripts.ts';

needs(POSTGRES).describe('leasehold fence postgres', () => {
  const NO_TOKEN = /^this transaction has shown no fencing token/;

  const IDLE_LIMIT = 'idle_in_transaction_session_timeout';

  let server: PeerServer;
  let databases = 0;
  const url = (database = `shop${databases}`): string =>
    `postgres://postgres@127.0.0.1:${server.port}/${database}`;

  beforeAll(async () => {
    server = await startPostgres();
  });
  afterAll(() => server[Symbol.asyncDispose]());
  beforeEach(() => {
    databases += 1;
    pipe('psql', [url('postgres')], `create database shop${databases}`);
  });

  async function connect(options?: string): Promise<Client> {
    const client = new Client({ connectionString: url(), options });
    await client.connect();
    onTestFinished(() => client.end());
    return client;
  }

  function psql(text: string): void {
    pipe('psql', [url(), '--quiet', '--set=ON_ERROR_STOP=1'], text);
  }

  it('rejects writes with a stale token, and lets a new holder see all earlier writes', async () => {
    const [before, after, observer] = [await connect(), await connect(), await connect()];
    await observer.query('create table prices (price int); insert into prices values (1)');
    psql(await script('postgres', '--table', 'prices'));

    for (const [level, token] of [
      ['read committed', 81_240n],
      ['repeatable read', 81_260n],
    ] as const) {
      const begin = `begin isolation level ${level}`;
      const show = (client: Client, shown: bigint) =>
        client.query("select leasehold.fence('prices', $1)", [shown]);

      // The old holder is frozen inside its transaction. The new holder waits for that transaction to end.
      await before.query(begin);
      await show(before, token);
      await after.query(begin);
      const shown = show(after, token + 12n).then(
        () => undefined,
        (error: unknown) => String(error),
      );
      await eventually('the new holder to wait', async () => {
        const { rowCount } = await observer.query(
          "select from pg_stat_activity where wait_event_type = 'Lock'",
        );
        return rowCount === 1;
      });
      await before.query('update prices set price = price + 1');
      await before.query('commit');
      if (level === 'repeatable read') {
        expect(await shown).toContain('could not serialize access');
        await after.query('rollback');
        await after.query(begin);
        await show(after, token + 12n);
      } else {
        expect(await shown).toBeUndefined();
      }

      // The old holder starts a transaction, and then the new holder writes. The old holder sends its fencing token
      // only after that write.
      await before.query(begin);
      const { rows } = await before.query<{ price: number }>('select price from prices');
      await after.query('update prices set price = price * 10');
      await after.query('commit');
      const late = show(before, token);
      if (level === 'repeatable read') {
        await expect(late).rejects.toThrow(/^could not serialize access/);
        await before.query('rollback');
      } else {
        await expect(late).rejects.toThrow(
          `stale fencing token ${token}: ${token + 12n} has been used since (lock prices)`,
        );
        await before.query('rollback');
      }
      await expect(show(before, token)).rejects.toThrow(/^stale fencing token/);
      const { rows: stored } = await observer.query<{ price: number }>('select price from prices');
      expect(stored).toEqual([{ price: (rows[0]?.price ?? 0) * 10 }]);
    }
  });

  it.each(['repeatable read', 'serializable'])(
    'fails an overlapping transaction of the same holder under %s, and accepts its retry',
    async (level) => {
      const [first, second] = [await connect(), await connect()];
      psql(await script('postgres'));
      const begin = `begin isolation level ${level}; select 1`;
      const fence = "select leasehold.fence('prices', 81240)";
      await second.query(begin);
      await first.query(`${begin}; ${fence}; commit`);
      await expect(second.query(fence)).rejects.toMatchObject({ code: '40001' });
      await second.query('rollback');
      await second.query(`${begin}; ${fence}; commit`);
      expect(await script('--help')).toContain('40001');
    },
  );

  it('rejects writes without a token until the protection is removed', async () => {
    const client = await connect();
    const table = `"Odd ""table"" 'of' ours"`;
    await client.query(`create schema s; create table s.${table} (n int)`);
    const text = await script(
      'postgres',
      '--table',
      `s.Odd "table" 'of' ours`,
      '--lock',
      "o'clock",
    );
    psql(text);
    const writes = [
      `insert into s.${table} values (1)`,
      `update s.${table} set n = 2`,
      `truncate s.${table}`,
      `delete from s.${table}`,
    ];
    for (const write of writes) await expect(client.query(write)).rejects.toThrow(NO_TOKEN);
    await client.query("select leasehold.fence('o''clock', 7)");
    await expect(client.query(writes.join(';'))).rejects.toThrow(NO_TOKEN);

    // Install the script a second time, now with the database driver instead of psql. Then write as a database role
    // with the privileges of the guide, and those on the table.
    await client.query(text);
    await client.query(
      `create role app; grant usage on schema s to app; grant all on s.${table} to app; ${grantsOfGuide('PostgreSQL')}`,
    );
    await client.query(
      `set role app; begin; select leasehold.fence('o''clock', 7); ${writes.join(';')}; commit`,
    );
    await client.query('reset role');
    await expect(client.query("select leasehold.fence('o''clock', 6)")).rejects.toThrow(/^stale/);

    await client.query(uninstallStatements(text));
    await client.query(writes.join(';'));
  });

  it('limits the idle time of its own transaction to a minute, unless a limit is set', async () => {
    const client = await connect();
    psql(await script('postgres'));
    const limit = async (): Promise<unknown> =>
      (await client.query<object>(`select current_setting('${IDLE_LIMIT}') as limit`)).rows[0];
    await client.query("begin; select leasehold.fence('prices', 7)");
    expect(await limit()).toEqual({ limit: '1min' });
    await client.query('commit');
    expect(await limit()).toEqual({ limit: '0' });
    await client.query(`set ${IDLE_LIMIT} = '1h'; begin; select leasehold.fence('prices', 7)`);
    expect(await limit()).toEqual({ limit: '1h' });
  });

  describe('with an idle limit for the whole server', () => {
    async function setServerLimit(value: string): Promise<void> {
      const change = (statement: string): void => psql(`${statement}; select pg_reload_conf()`);
      change(`alter system set ${IDLE_LIMIT} = '${value}'`);
      onTestFinished(async () => {
        change(`alter role postgres reset all; alter system reset ${IDLE_LIMIT}`);
        await untilLimitIs('0');
      });
      await untilLimitIs(value);
      psql(await script('postgres'));
    }

    async function untilLimitIs(value: string): Promise<void> {
      const client = new Client({ connectionString: url('postgres') });
      await client.connect();
      await eventually('the reload', async () => (await limitOf(client)) === value);
      await client.end();
    }

    async function limitOf(client: Client): Promise<string | undefined> {
      const { rows } = await client.query<Record<string, string>>(`show ${IDLE_LIMIT}`);
      return rows[0]?.[IDLE_LIMIT];
    }

    it.for([
      ['1d', '1min'],
      ['3600001ms', '1min'],
      ['1h', '1h'],
      ['30s', '30s'],
    ] as const)('turns %s into %s, for its own transaction', async ([configured, expected]) => {
      await setServerLimit(configured);
      const client = await connect();
      for (const end of ['commit', 'rollback', 'commit']) {
        await client.query("begin; select leasehold.fence('prices', 7)");
        expect(await limitOf(client)).toBe(expected);
        await client.query(end);
        expect(await limitOf(client)).toBe(configured);
      }
    });

    const SET = `set ${IDLE_LIMIT} = '2h'`;
    it.for([
      { scope: 'transaction', first: SET.replace('set', 'set local') },
      { scope: 'session', first: SET },
      { scope: 'client', options: `-c ${IDLE_LIMIT}=2h` },
      { scope: 'role', setup: `alter role postgres ${SET}` },
      { scope: 'database', setup: `alter database :DBNAME ${SET}` },
      { scope: 'role in the database', setup: `alter role postgres in database :DBNAME ${SET}` },
    ])('keeps a long limit of the $scope', async ({ setup = '', options, first = '' }) => {
      await setServerLimit('1d');
      psql(setup);
      const client = await connect(options);
      await client.query(`begin; ${first}; select leasehold.fence('prices', 7)`);
      expect(await limitOf(client)).toBe('2h');
    });
  });

  it('lets the next holder write after an earlier one has frozen in its transaction', async () => {
    const [frozen, next] = [await connect(), await connect()];
    // The test above checks the length of the limit.
    psql(
      `create table prices (price int); ${(await script('postgres')).replace("'1min'", "'1s'")}`,
    );
    const closed = new Promise((resolve) => frozen.on('error', resolve));
    await frozen.query("begin; select leasehold.fence('prices', 7); insert into prices values (7)");
    await next.query("select leasehold.fence('prices', 8); insert into prices values (8)");
    expect(await closed).toMatchObject({ code: '25P03' });
    expect((await next.query('table prices')).rows).toEqual([{ price: 8 }]);
  });

  it('grants nothing to PUBLIC, so that a role that may only read cannot stop the writers', async () => {
    const client = await connect();
    const text = await script('postgres');
    psql(`${text}${text} create role reader in role pg_read_all_data`);
    const { rows } = await client.query(`
      select nspname from pg_namespace
        where nspname = 'leasehold' and has_schema_privilege('public', oid, 'usage')
      union select proname from pg_proc
        where pronamespace = 'leasehold'::regnamespace and has_function_privilege('public', oid, 'execute')`);
    expect(rows).toEqual([]);
    await expect(
      client.query("set role reader; select leasehold.fence('prices', 1e30)"),
    ).rejects.toThrow('permission denied for function fence');
  });

  it('forgets the token of a transaction that rolls back', async () => {
    psql(await script('postgres'));
    const client = await connect();
    await client.query("begin; select leasehold.fence('prices', 8); rollback");
    await expect(client.query("select leasehold.fence('prices', 7)")).resolves.toBeDefined();
  });

  it("with one lock per row, requires the token of the row's own lock", async () => {
    const client = await connect();
    await client.query('create table account (id serial, balance int)');
    psql(await script('postgres', '--table', 'account', '--lock', 'account-{id}'));
    await client.query('insert into account (balance) values (1), (1)');
    await client.query("begin; select leasehold.fence('account-1', 7)");
    await client.query('update account set balance = 2 where id = 1');
    await client.query('savepoint before');
    for (const write of [
      'update account set balance = 2',
      'update account set id = 2 where id = 1',
      'delete from account where id = 2',
      'truncate account',
    ]) {
      await expect(client.query(write)).rejects.toThrow(NO_TOKEN);
      await client.query('rollback to before');
    }
    await client.query('delete from account where id = 1; commit');
    await expect(client.query('insert into account values (1, 9)')).rejects.toThrow(NO_TOKEN);
  });

  it('compares tokens larger than 64 bits exactly, regardless of how they are passed', async () => {
    const client = await connect();
    psql(await script('postgres'));
    await client.query("select leasehold.fence('prices', $1)", [BigInt(LARGE_TOKENS.current)]);
    for (const token of [
      LARGE_TOKENS.stale,
      `'${LARGE_TOKENS.stale}'`,
      `'${LARGE_TOKENS.stale}'::text::numeric`,
    ]) {
      await expect(client.query(`select leasehold.fence('prices', ${token})`)).rejects.toThrow(
        `stale fencing token ${LARGE_TOKENS.stale}: ${LARGE_TOKENS.current} has been used since`,
      );
    }
  });

  it('rejects non-integer tokens such as Infinity, which would block all later tokens', async () => {
    const client = await connect();
    psql(await script('postgres'));
    for (const token of ['NaN', 'Infinity', '1.5', null]) {
      await expect(client.query("select leasehold.fence('prices', $1)", [token])).rejects.toThrow(
        'is not an integer (lock prices)',
      );
    }
  });

  it('the SQL example in the docs rejects a large token that is 1 lower than the stored token', async () => {
    const client = await connect();
    const { definition, update } = columnRecipe('PostgreSQL');
    await client.query(`create table account (id int, balance int, ${definition});
      insert into account (id) values (7)`);
    expect(await client.query(update, [LARGE_TOKENS.current])).toMatchObject({ rowCount: 1 });
    expect(await client.query(update, [LARGE_TOKENS.stale])).toMatchObject({ rowCount: 0 });
  });

  describe.each([
    ['the table', 'prices'],
    ['each row', 'prices-{id}'],
  ])('with a lock for %s', (_, lock) => {
    const show = `select leasehold.fence('${lock.replace('{id}', '1')}', 7)`;
    const writesTo = (table: string): string[] => [
      `update ${table} set price = 2`,
      `insert into ${table} values (1, 3)`,
      `delete from ${table}`,
    ];
    const PARTITIONS = `
      create table prices (id int, price int) partition by range (id);
      create table middle partition of prices for values from (0) to (10) partition by range (id);
      create table leaf partition of middle for values from (0) to (10);`;
    const INHERITANCE = `
      create table prices (id int, price int);
      create table middle () inherits (prices);
      create table leaf () inherits (middle);`;

    it.each([
      ['partitions of a protected table', PARTITIONS, 'prices'],
      ['parents of a protected partition', PARTITIONS, 'leaf'],
      ['tables that inherit from a protected table', INHERITANCE, 'prices'],
    ])('requires a token for writes through %s', async (_, schema, protectedTable) => {
      const client = await connect();
      await client.query(`${schema} insert into leaf values (1, 1)`);
      const text = await script('postgres', '--table', protectedTable, '--lock', lock);
      psql(text + text);
      await client.query(show);
      for (const table of ['prices', 'middle', 'leaf']) {
        for (const write of [...writesTo(table), `truncate ${table}`]) {
          await expect(client.query(write), write).rejects.toThrow(NO_TOKEN);
        }
        await client.query(`begin; ${show}; ${writesTo(table).join(';')}; rollback`);
      }

      await client.query(uninstallStatements(text).replace(/DROP SCHEMA.*/, ''));
      await client.query(`${writesTo('leaf').join(';')}; truncate prices`);
    });

    it('protects a new table partition from row writes immediately, and from TRUNCATE after the script runs again', async () => {
      const client = await connect();
      await client.query('create table prices (id int, price int) partition by range (id)');
      const text = await script('postgres', '--table', 'prices', '--lock', lock);
      psql(text);
      await client.query('create table later partition of prices default');
      await client.query(`${show}; insert into prices values (1, 1)`);
      for (const write of writesTo('later')) {
        await expect(client.query(write), write).rejects.toThrow(NO_TOKEN);
      }
      psql(text);
      await expect(client.query('truncate later')).rejects.toThrow(NO_TOKEN);
    });
  });

  describe("when upgrading a database from the previous version's SQL script", () => {
    beforeEach(() => {
      psql(`create table prices (id int, price int) partition by range (id);
        create table prices_1 partition of prices default; insert into prices values (1, 1);
        create table account (id int, balance int); insert into account values (1, 1);
        ${releasedScript('postgres')}`);
    });

    it('keeps tokens, triggers and the prepared statements of running programs', async () => {
      const client = await connect();
      const calls = ['$1', '$1::bigint', '$1::int'].map((parameter) => ({
        name: parameter,
        text: `select leasehold.fence(name => 'account-1', shown => ${parameter})`,
      }));
      const releasedProgram = async (): Promise<void> => {
        for (const call of [...calls, ...calls.map(({ text }) => ({ text }))]) {
          await client.query('begin');
          const { rows, fields } = await client.query({ ...call, values: [81_252] });
          expect([rows, fields[0]?.dataTypeID]).toEqual([
            [{ fence: '81252' }],
            types.builtins.INT8,
          ]);
          await client.query('update account set balance = balance + 1; commit');
        }
      };
      await releasedProgram();

      psql(await script('postgres'));
      const show = (token: string): Promise<unknown> =>
        client.query("select leasehold.fence('account-1', $1)", [token]);
      await expect(show('81240')).rejects.toThrow('81240: 81252 has been used since');
      await expect(client.query('delete from account')).rejects.toThrow(NO_TOKEN);
      await releasedProgram();
      await show(LARGE_TOKENS.current);
      await expect(show(LARGE_TOKENS.stale)).rejects.toThrow(/^stale/);
    });

    it('protects all partitions of a table, including a partition that already had its own triggers', async () => {
      const client = await connect();
      psql(`create table prices_2 partition of prices for values from (10) to (20);
        insert into prices_2 values (10, 1);
        ${releasedScript('postgres').replaceAll('"prices"', '"prices_2"')}`);
      psql(await script('postgres', '--table', 'prices'));
      for (const table of ['prices_1', 'prices_2']) {
        await expect(client.query(`delete from ${table}`)).rejects.toThrow(NO_TOKEN);
        await expect(client.query(`truncate ${table}`)).rejects.toThrow(NO_TOKEN);
      }
      await client.query("select leasehold.fence('prices', $1)", [7]);
    });

    it('keeps the grants to PUBLIC, until somebody revokes them', async () => {
      const client = await connect();
      const text = await script('postgres');
      const write = "select leasehold.fence('account-1', 7); update account set balance = 2";
      psql(`create role writer; grant all on account to writer; ${text}${text}`);
      await client.query(`set role writer; ${write}`);
      psql(`REVOKE EXECUTE ON FUNCTION leasehold.fence FROM PUBLIC; ${text}`);
      await expect(client.query(write)).rejects.toThrow('permission denied for function fence');
      psql(grantsOfGuide('PostgreSQL').replaceAll('app', 'writer'));
      await client.query(write);
    });

    it('keeps the owner and the privileges of the function leasehold.fence', async () => {
      const client = await connect();
      await client.query(`create role "The Owner"; create role "The Shop";
        alter function leasehold.fence owner to "The Owner";
        revoke all on function leasehold.fence from public;
        grant execute on function leasehold.fence to "The Shop" with grant option`);
      const access = async (): Promise<unknown> => {
        const query = "select proowner, proacl from pg_proc where proname = 'fence'";
        return (await client.query(query)).rows;
      };
      const before = await access();
      psql(await script('postgres'));
      expect(await access()).toEqual(before);
    });
  });
});
