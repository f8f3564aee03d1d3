/** Preloaded into a recipe. Kills or freezes the process at the SQL statement that `QUERY_FAULT` describes. */
import pg from 'pg';

export interface QueryFault {
  readonly when: 'before' | 'after';
  /** A part of the statement's text. */
  readonly sql: string;
  /** Which of the matching statements triggers the fault, counted from 1. */
  readonly occurrence: number;
  readonly signal: 'SIGKILL' | 'SIGSTOP';
}

const fault = JSON.parse(process.env.QUERY_FAULT ?? '') as QueryFault;
const pool = pg.Pool.prototype as { query: (sql: string, values?: unknown[]) => Promise<unknown> };
const { query } = pool;
let matches = 0;

function inject(): void {
  console.log('FAULT');
  process.kill(process.pid, fault.signal);
}

pool.query = async function (sql, values) {
  const isDue = sql.includes(fault.sql) && ++matches === fault.occurrence;
  if (isDue && fault.when === 'before') inject();
  const result = await query.call(this, sql, values);
  if (isDue && fault.when === 'after') inject();
  return result;
};
