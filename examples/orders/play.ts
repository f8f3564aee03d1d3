import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { say, type Stage } from '../stage/stage.ts';

const SHOPS = ['shop-1', 'shop-2', 'shop-3'];
/** Number of items that each shop adds. */
const ITEMS = 1_000;
const ORDERS = Array.from({ length: 100 }, (_, number) => `order-${String(number)}`);

export async function play(stage: Stage): Promise<void> {
  if (!stage.server) await startLockServer(stage);
  say('3 shops add 1000 items each to the same 100 orders');
  await round(stage, 'naive.ts');
  await round(stage, 'main.ts');
}

/** Only needed on a real cluster: the embedded API server includes a lock server. */
async function startLockServer(stage: Stage): Promise<void> {
  const server = await stage.worker('lock-server', {
    program: new URL('../../src/cli/main.ts', import.meta.url),
    words: ['server', 'orders', '--port=0', '--http-port=0'],
    environment: {},
    logsErrors: true,
  });
  await server.printed(/serves orders/);
}

async function round(stage: Stage, program: string): Promise<void> {
  const directory = join(stage.directory, program);
  await mkdir(directory);
  for (const order of ORDERS) await writeFile(join(directory, order), '0');
  const environment = { ORDERS: directory, ITEMS: String(ITEMS) };
  const shops = await Promise.all(
    SHOPS.map((name) =>
      stage.worker(name, { program: new URL(program, import.meta.url), environment }),
    ),
  );
  await Promise.all(shops.map(({ finished }) => finished));
  const items = await Promise.all(
    ORDERS.map(async (order) => Number(await readFile(join(directory, order), 'utf8'))),
  );
  const sum = items.reduce((all, one) => all + one, 0);
  say(`${program.padEnd(10)}${String(sum)} of ${String(SHOPS.length * ITEMS)} items are there`);
}
