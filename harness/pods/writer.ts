/**
 * An application with default settings, whose leader, lock and jobs write to PostgreSQL. No table has a unique key, so
 * a doubled write stays visible.
 */
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { format } from 'node:util';
import { connect, untilAborted } from 'leasehold';
import { Pool } from 'pg';

const WORK_MS = 2_000;

const database = new Pool({ connectionString: process.env.DATABASE_URL });
const leasehold = await connect({
  releaseOnSignals: true,
  onEvent: (event) =>
    console.log(new Date().toISOString(), format('%O', event).replaceAll(/\s+/g, ' ')),
});
// The readiness probe.
createServer((_, response) => response.end()).listen(8080);

async function nextNumber(source: string): Promise<number> {
  const { rows } = await database.query<{ next: number }>(
    'select coalesce(max(number), 0)::int + 1 as next from writes where source = $1',
    [source],
  );
  return rows[0]?.next ?? 1;
}

async function write(source: string, number: number, delaySeconds = 0): Promise<void> {
  const query = 'insert into writes select $1, $2 from pg_sleep($3)';
  await database.query(query, [source, number, delaySeconds]);
}

/** The callback returns at the abort, while its statement goes on in the database. */
async function lead({ signal }: { readonly signal: AbortSignal }): Promise<void> {
  const writeNumbers = async (): Promise<void> => {
    for (let number = await nextNumber('leader'); !signal.aborted; number += 1)
      await write('leader', number, 1);
  };
  await Promise.race([writeNumbers(), untilAborted(signal)]);
}

async function takeTurns(): Promise<never> {
  for (;;) {
    await leasehold.lock('lock').run(async ({ signal }) => {
      const number = await nextNumber('lock');
      await write('lock began', number);
      await sleep(WORK_MS, undefined, { signal });
      await write('lock', number);
    });
  }
}

/** Five of these take turns, so that one is always running. */
function runJob(index: number): Promise<void> {
  const name = `job-${index}`;
  const schedule = { cron: `${2 * index}-59/10 * * * * *`, atMost: '1m' };
  return leasehold.job(name, schedule).run(async ({ tick, signal }) => {
    await sleep(WORK_MS, undefined, { signal });
    await write(name, Math.floor(tick.getTime() / 10_000));
  });
}

await Promise.all([
  leasehold.election('leader').run(lead),
  takeTurns(),
  ...[0, 1, 2, 3, 4].map(runJob),
]);
