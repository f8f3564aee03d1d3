import type { Pool } from 'pg';

export interface Totals {
  readonly sales: number;
  readonly revenue: string;
}

export interface Report extends Totals {
  /** The primary key: there is one report per day. */
  readonly dayEnd: Date;
  readonly author: string;
}

const DAY = process.env.DAY ?? '24 hours';

/**
 * Lists the days that need a report. The list starts after the last report. If no report exists, the list starts on the
 * day of the first sale.
 */
const WITHOUT_REPORT = `
  select generate_series(
    coalesce(
      (select max(day_end) from reports.report),
      (select date_bin($2, min(at), '2000-01-01Z') from reports.sale)
    ) + $2::interval,
    date_bin($2, $1::timestamptz, '2000-01-01Z'),
    $2
  ) as day_end`;

const ADD_UP = `
  select count(*)::int as sales, coalesce(sum(amount), 0) as revenue
  from reports.sale where at >= $1::timestamptz - $2::interval and at < $1`;

/** Does nothing if the report exists, so a late writer cannot store a duplicate. */
const STORE = `
  insert into reports.report (day_end, sales, revenue, author) values ($1, $2, $3, $4)
  on conflict do nothing`;

/** Returns the end time of every completed day that has no report, oldest first. */
export async function daysWithoutReport(database: Pool, now: Date): Promise<readonly Date[]> {
  const { rows } = await database.query<{ day_end: Date }>(WITHOUT_REPORT, [now, DAY]);
  return rows.map(({ day_end }) => day_end);
}

export async function addUp(database: Pool, dayEnd: Date): Promise<Totals> {
  const { rows } = await database.query<Totals>(ADD_UP, [dayEnd, DAY]);
  const [totals] = rows;
  if (!totals) throw new Error('the query returned no row');
  return totals;
}

/** @returns false if that day already has a report */
export async function store(database: Pool, report: Report): Promise<boolean> {
  const { dayEnd, sales, revenue, author } = report;
  const { rowCount } = await database.query(STORE, [dayEnd, sales, revenue, author]);
  return rowCount === 1;
}
