import { setTimeout as pause } from 'node:timers/promises';
import { startDatabase, type Database } from '../stage/database.ts';
import { say, type Stage } from '../stage/stage.ts';
import type { Fault, Worker } from '../stage/worker.ts';

const DAY_SECONDS = 4;
const REPORTS = 4;
const POLL_INTERVAL_MS = 100;
/** A Pod prints this text before it stores the report. */
const MIDDLE = 'adds up';

export async function play(stage: Stage): Promise<void> {
  const database = await startDatabase(stage);
  await database.run(new URL('schema.sql', import.meta.url));
  const pod = (name: string, signal?: Fault['signal']): Promise<Worker> =>
    stage.worker(name, {
      program: new URL('main.ts', import.meta.url),
      environment: {
        DATABASE_URL: database.url,
        SCHEDULE: '* * * * * *',
        DAY: `${String(DAY_SECONDS)} seconds`,
      },
      fault: signal && { after: MIDDLE, signal },
      onLine: (line) => say(`${name}  ${line.replace(/\d+-\d+-\d+T([\d:]+)\.000Z/, '$1')}`),
    });

  say(`a day lasts ${String(DAY_SECONDS)} s here, and the job runs every second`);
  const killed = await pod('pod-1', 'SIGKILL');
  await killed.finished;
  say('pod-1  IS KILLED in the middle');
  const frozen = await pod('pod-2', 'SIGSTOP');
  await frozen.printed(new RegExp(MIDDLE));
  say('pod-2  IS FROZEN in the middle');
  const others = await Promise.all(['pod-3', 'pod-4'].map((name) => pod(name)));
  await Promise.race(others.map((worker) => worker.printed(/^has written/)));
  say('pod-2  resumes');
  frozen.signal('SIGCONT');
  await frozen.printed(/^is too late/);
  await untilReports(database, REPORTS);
  await printSummary(database);
}

async function untilReports(database: Database, wanted: number): Promise<void> {
  for (;;) {
    const { rowCount } = await database.client.query('select from reports.report');
    if ((rowCount ?? 0) >= wanted) return;
    await pause(POLL_INTERVAL_MS);
  }
}

/** Prints the number of sales according to the reports, and the actual number of sales on the same days. */
async function printSummary({ client }: Database): Promise<void> {
  const { rows } = await client.query<{
    days: number;
    reports: number;
    told: number;
    sales: number;
  }>(
    `with span as (
       select min(day_end) - $1::interval as first, max(day_end) as last, count(*)::int as reports,
         sum(sales)::int as told from reports.report
     )
     select reports, told, (extract(epoch from last - first) / extract(epoch from $1::interval))::int as days,
       (select count(*)::int from reports.sale where at >= first and at < last) as sales from span`,
    [`${String(DAY_SECONDS)} seconds`],
  );
  const [{ days, reports, told, sales } = { days: 0, reports: 0, told: 0, sales: 0 }] = rows;
  say(
    `${String(days)} days have ${String(reports)} reports, with ${String(told)} of ${String(sales)} sales`,
  );
}
