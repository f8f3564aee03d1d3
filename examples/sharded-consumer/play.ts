import { setTimeout as pause } from 'node:timers/promises';
import type { Client } from 'pg';
import { startDatabase } from '../stage/database.ts';
import { say, type Stage } from '../stage/stage.ts';
import type { Fault, Worker } from '../stage/worker.ts';

/** A consumer prints this line before it marks the order as sent. */
const PROCESSING = /^calls the courier for order (\d+)$/;
const POLL_INTERVAL_MS = 50;

/** Inserts new orders until there are 50 unsent ones. */
const SELL = `
  insert into orders.purchase (customer)
  select 'customer-' || 1 + floor(random() * 40)::int
  from generate_series(1, 50 - (select count(*) from orders.purchase where not is_sent))`;

export async function play(stage: Stage): Promise<void> {
  const database = await startDatabase(stage);
  const { client } = database;
  await database.run(new URL('schema.sql', import.meta.url));
  const consumer = (name: string, signal?: Fault['signal']): Promise<Worker> =>
    stage.worker(name, {
      program: new URL('main.ts', import.meta.url),
      environment: { DATABASE_URL: database.url },
      fault: signal && { after: 'calls the courier', signal },
    });

  say('orders of 40 customers, in 8 shards');
  const [first, second] = await Promise.all([consumer('consumer-1'), consumer('consumer-2')]);
  await selling(client, Promise.all([first.printed(PROCESSING), second.printed(PROCESSING)]));
  say('consumer-1 and consumer-2 share them');

  const frozen = await consumer('consumer-3', 'SIGSTOP');
  const [, late = ''] = await selling(client, frozen.printed(PROCESSING));
  say(`consumer-3 comes, and IS FROZEN with order ${late} in hand`);
  say(`${await senderOf(client, late)} sends order ${late}`);
  frozen.signal('SIGCONT');
  await frozen.printed(/^too late/);
  say('consumer-3 resumes, and its write is rejected');

  const killed = await consumer('consumer-4', 'SIGKILL');
  const [, lost = ''] = await selling(client, killed.printed(PROCESSING));
  say(`consumer-4 comes, and IS KILLED with order ${lost} in hand`);
  say(`${await senderOf(client, lost)} sends order ${lost}`);

  first.signal('SIGTERM');
  await selling(client, first.finished);
  say('consumer-1 receives SIGTERM, and hands its shards over');
  await printSummary(client);
}

/** Keeps adding orders until the promise settles. */
async function selling<T>(client: Client, happening: Promise<T>): Promise<T> {
  const over = new AbortController();
  const end = (): void => over.abort();
  happening.then(end, end);
  while (!over.signal.aborted) {
    await client.query(SELL);
    await pause(POLL_INTERVAL_MS);
  }
  return happening;
}

/** Keeps adding orders until this order is sent, and returns the consumer that sent it. */
async function senderOf(client: Client, order: string): Promise<string> {
  for (;;) {
    await client.query(SELL);
    const { rows } = await client.query<{ sender: string }>(
      'select sender from orders.parcel where purchase = $1',
      [order],
    );
    if (rows[0]) return rows[0].sender;
    await pause(POLL_INTERVAL_MS);
  }
}

/**
 * Waits until all orders are sent. Then prints whether each order was sent once, and whether each customer's orders
 * were sent in sequence.
 */
async function printSummary(client: Client): Promise<void> {
  const { rows } = await client.query<Record<'open' | 'orders' | 'parcels' | 'early', number>>(
    `with parcel as (
       select purchase, lag(purchase) over (partition by customer order by number) as last
       from orders.parcel
     )
     select count(*) filter (where not is_sent)::int as open, count(*)::int as orders,
       (select count(*)::int from parcel) as parcels,
       (select count(*)::int from parcel where last >= purchase) as early
     from orders.purchase`,
  );
  const [{ open, orders, parcels, early } = { open: 0, orders: 0, parcels: 0, early: 0 }] = rows;
  if (open > 0) {
    await pause(POLL_INTERVAL_MS);
    await printSummary(client);
    return;
  }
  say(`${String(orders)} orders, ${String(parcels)} parcels, ${String(early)} out of order`);
}
