import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Redis } from 'ioredis';
import { expect, test } from 'vitest';
import { Stage } from '../../../examples/stage/stage.ts';
import { startRedis } from '../../../harness/databases/redis.ts';
import { installed, needs, POSTGRES, REDIS } from '../../support/conditions.ts';
import { column, createBanks, useRecipes, type Recipe } from './recipe.ts';

/** Higher than any real token, like a token from before a restore of etcd. */
const HIGH_TOKEN = '9'.repeat(28);
const BALANCES = 'select balance::float from account order by name';
const UNSENT = 'select id from invoice where sent_at is null order by id';

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startMail(recipe: Recipe, rejectedKey?: string): Promise<Server> {
  const server = createServer((request, response) => {
    response.writeHead(request.headers['idempotency-key'] === rejectedKey ? 422 : 200).end();
  });
  recipe.environment.MAIL_URL = await listen(server);
  return server;
}

needs(POSTGRES).describe('recipes with unusual data', () => {
  const setUp = useRecipes();

  test('transfer credits equal ids of two banks, also beyond a balance of 32 bits', async () => {
    await using recipe = await setUp('transfer');
    const { north, south } = await createBanks(recipe);
    await south.query(`update account set balance = 2147483640 where name = 'south/1'`);
    await north.query(`insert into transfer values (42, 'north/1', 'south/1', 7)`);
    await south.query(`insert into transfer values (42, 'south/2', 'south/1', 7)`);
    await recipe.run();
    expect(await column(south, BALANCES)).toEqual([2147483654, 93]);
  });

  test('the journal rejects a negative amount, a foreign source and an empty target', async () => {
    await using recipe = await setUp('transfer');
    const { north } = await createBanks(recipe);
    for (const row of [
      ['north/1', 'south/1', -7],
      ['south/1', 'north/1', 7],
      ['north/1', '', 7],
    ]) {
      await expect(north.query('insert into transfer values (1, $1, $2, $3)', row)).rejects.toThrow(
        'violates',
      );
    }
  });

  test('transfer reports swapped URLs, a stale token and a deleted target, and ends after the remedies', async () => {
    await using recipe = await setUp('transfer');
    const { north, south } = await createBanks(recipe);
    await north.query(`insert into transfer values (1, 'north/1', 'south/3', 7, 'debited')`);
    await north.query(`update account set fence = ${HIGH_TOKEN}`);
    const { NORTH_URL, SOUTH_URL } = recipe.environment;
    Object.assign(recipe.environment, { NORTH_URL: SOUTH_URL, SOUTH_URL: NORTH_URL });
    await expect(recipe.run()).rejects.toThrow('check the database URLs');
    Object.assign(recipe.environment, { NORTH_URL, SOUTH_URL });
    await expect(recipe.run()).rejects.toThrow('reset account.fence');
    await north.query('update account set fence = 0');
    await expect(recipe.run()).rejects.toThrow('south/3 was deleted');
    await south.query(`insert into account values ('south/3', 0)`);
    await recipe.run();
    expect(await column(south, BALANCES)).toEqual([100, 100, 7]);
  });

  test('coupons reports a missing stock and a stale token, and sells after the remedies', async () => {
    await using recipe = await setUp('coupons');
    const database = await recipe.database('schema.sql');
    await database.query('delete from coupons.sale');
    await expect(recipe.run()).rejects.toThrow('insert the stock');
    await database.query(`insert into coupons.sale values (3, ${HIGH_TOKEN})`);
    await expect(recipe.run()).rejects.toThrow('reset coupons.sale.fence');
    await database.query('update coupons.sale set fence = 0');
    await recipe.run();
    expect(await column(database, 'table coupons.sold')).toHaveLength(3);
  });

  test('send-once fails on a stale token or a rejected e-mail, which blocks no other e-mail', async () => {
    await using recipe = await setUp('send-once');
    await using _mail = await startMail(recipe, 'invoice-2');
    const database = await recipe.database('schema.sql');
    await database.query(`update invoice set fence = ${HIGH_TOKEN}`);
    await expect(recipe.run()).rejects.toThrow('reset invoice.fence');
    await database.query('update invoice set fence = 0');
    await expect(recipe.run()).rejects.toThrow('cannot send invoice 2');
    expect(await column(database, UNSENT)).toEqual([2]);
  });

  test('send-once continues after an invoice that an earlier holder marks late', async () => {
    await using recipe = await setUp('send-once');
    await using _mail = await startMail(recipe);
    const database = await recipe.database('schema.sql');
    await database.query('begin; update invoice set sent_at = now() where id = 1');
    const pod = await recipe.start();
    // The process has listed invoice 1 as open, and its claim waits for the row lock.
    await expect
      .poll(() => column(database, 'select pid from pg_locks where not granted'))
      .toHaveLength(1);
    await database.query('commit');
    await pod.finished;
    expect(await column(database, UNSENT)).toEqual([]);
    expect(pod.count(/^sends invoice/)).toBe(4);
  });

  test('sharded-consumer reports a stale token, and resumes the shard after the reset', async () => {
    await using recipe = await setUp('sharded-consumer');
    const database = await recipe.database('schema.sql');
    await database.query(
      `insert into orders.shard select min(shard), ${HIGH_TOKEN} from orders.purchase`,
    );
    const pod = await recipe.start();
    await expect.poll(() => pod.count(/reset orders\.shard\.fence/)).toBeGreaterThan(0);
    await database.query(`update orders.shard set fence = 0 where fence = ${HIGH_TOKEN}`);
    await expect.poll(() => column(database, 'table orders.parcel')).toHaveLength(200);
  });

  test('migration reports a stale token, and migrates after the reset', async () => {
    await using recipe = await setUp('migration');
    recipe.environment.PORT = '0';
    const database = await recipe.database();
    await database.query(`
      create table migration (only_row bool primary key, version int, fence numeric(30));
      insert into migration values (true, 0, ${HIGH_TOKEN})`);
    await expect(recipe.run()).rejects.toThrow('reset migration.fence');
    await database.query('update migration set fence = 0');
    await (await recipe.start()).printed(/^serves$/);
  });
});

needs(REDIS).test(
  'bullmq reports a stale token, and stores the report after the reset',
  async () => {
    await using stage = await Stage.start();
    const REDIS_URL = `redis://127.0.0.1:${stage.use(await startRedis()).port}`;
    // The client retries until Redis accepts connections.
    const redis = new Redis(REDIS_URL, { maxRetriesPerRequest: null }).on('error', () => undefined);
    using _connection = { [Symbol.dispose]: () => redis.disconnect() };
    await redis.hset('report', 'fence', HIGH_TOKEN);
    const worker = await stage.worker('worker', {
      program: new URL('../../../examples/bullmq/main.ts', import.meta.url),
      environment: { REDIS_URL, EVERY_MS: '300', TAKES_MS: '0' },
      logsErrors: true,
    });
    await worker.printed(/reset the fence of report/);
    await redis.hset('report', 'fence', 0);
    await worker.printed(/^has made the report$/);
  },
);

needs(installed('python3')).test(
  'the sidecar recipe ignores the HTTP proxy of its Pod',
  async () => {
    await using stage = await Stage.start();
    const receiver = Promise.withResolvers<string>();
    const serve = (name: string): Promise<string> =>
      listen(stage.use(createServer((_, response) => response.end(() => receiver.resolve(name)))));
    await stage.worker('pod', {
      program: new URL('../../../examples/sidecar/main.py', import.meta.url),
      interpreter: ['python3'],
      environment: {
        LEADER_URL: await serve('sidecar'),
        http_proxy: await serve('proxy'),
        no_proxy: '',
      },
    });
    expect(await receiver.promise).toBe('sidecar');
  },
);
