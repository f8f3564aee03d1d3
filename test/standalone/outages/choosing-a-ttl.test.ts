import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { renewalInterval } from '../../../src/protocol/validity.ts';
import { TestCluster } from '../../../src/testing/index.ts';

/**
 * The effect of an outage or crash depends on its start time. The tests try this many start times, spread evenly
 * between two session renewals.
 */
const PHASES = 12;

/** How many times per TTL the test checks whether the waiter has the lock. */
const STEPS = 300;
/**
 * Extra time allowed for a takeover. Each waiter adds a short delay before checking a session or writing the lock. The
 * delays keep the waiters from all acting at once.
 */
const WAITER_STAGGER_MS = 200;

interface Row {
  readonly ttl: number;
  readonly renewalsPerSecond: number;
  readonly survived: number;
  readonly lost: number;
  readonly crash: readonly [number, number];
}

/** The rows of the table in docs/operations/production.md, with times in milliseconds. */
const rows: readonly Row[] = tableOf(
  readFileSync(new URL('../../../docs/operations/production.md', import.meta.url), 'utf8'),
);

describe('the TTL table in docs/operations/production.md', () => {
  it('has a row for each expected TTL', () => {
    expect(rows.map(({ ttl }) => ttl / 1_000)).toEqual([2, 5, 10, 15, 30, 60, 300]);
  });

  it.each(rows)('TTL $ttl ms: has the correct renewal rate for 1,000 processes', (row) => {
    expect(row.renewalsPerSecond).toBe((1_000 * 1_000) / renewalInterval(row.ttl));
  });

  it.each(rows)(
    'TTL $ttl ms: a lock survives an outage of $survived ms, whenever it starts',
    { tags: 'long' },
    async (row) => {
      for (const begin of phases(row)) {
        expect(await survives(row.ttl, begin, row.survived), `begun after ${begin} ms`).toBe(true);
      }
    },
  );

  it.each(rows)(
    'TTL $ttl ms: a lock never survives an outage of $lost ms',
    { tags: 'long' },
    async (row) => {
      for (const begin of phases(row)) {
        expect(await survives(row.ttl, begin, row.lost), `begun after ${begin} ms`).toBe(false);
      }
    },
  );

  it.each(rows)(
    'TTL $ttl ms: a waiter gets the lock of a crashed holder within the documented range of $crash ms',
    { tags: 'long' },
    async (row) => {
      const costs: number[] = [];
      for (const at of phases(row)) costs.push(await crashRecoveryTime(row.ttl, at));
      const [least, most] = row.crash;
      // Allow 2 % below the documented minimum, because the table rounds its times to one decimal place.
      expect(Math.min(...costs)).toBeGreaterThanOrEqual(least * 0.98);
      expect(Math.max(...costs)).toBeLessThanOrEqual(most + WAITER_STAGGER_MS + row.ttl / STEPS);
    },
  );
});

function phases({ ttl }: Row): number[] {
  const step = renewalInterval(ttl) / PHASES;
  return Array.from({ length: PHASES }, (_, phase) => Math.floor(phase * step));
}

/** Returns whether a lock survives an outage. The outage starts `begin` ms after a renewal and drops every request. */
async function survives(ttl: number, begin: number, outage: number): Promise<boolean> {
  await using cluster = new TestCluster();
  const process = cluster.process('holder', { ttl });
  const held = await process.leasehold.lock('x').acquire();
  await cluster.advance(ttl * 4 + begin);
  process.disconnect();
  await cluster.advance(outage);
  process.reconnect();
  await cluster.advance(ttl);
  return held.valid;
}

/** The time from a holder's crash until a waiter that was already queued gets the lock. */
async function crashRecoveryTime(ttl: number, at: number): Promise<number> {
  await using cluster = new TestCluster();
  const [holder, waiter] = [cluster.process('holder', { ttl }), cluster.process('waiter', { ttl })];
  await holder.leasehold.lock('x').acquire();
  const granted: string[] = [];
  const next = waiter.leasehold
    .lock('x')
    .acquire()
    .then(({ name }) => granted.push(name));
  await cluster.advance(ttl * 4 + at);
  holder.crash();
  const step = ttl / STEPS;
  let took = 0;
  while (granted.length === 0) {
    await cluster.advance(step);
    took += step;
  }
  await next;
  return took;
}

function tableOf(page: string): Row[] {
  const [, rest = ''] = page.split('\n## Choosing a TTL\n');
  const [section = ''] = rest.split('\n## ');
  return section
    .split('\n')
    .filter((line) => /^\| \d/.test(line))
    .map((line) => {
      const cells = line.split('|').map((cell) => cell.trim());
      const [, ttl = '', renewals = '', survived = '', lost = '', crash = ''] = cells;
      const [least = '', most = ''] = crash.split(' to ');
      return {
        ttl: durationOf(ttl),
        renewalsPerSecond: Number(renewals.replace(',', '').split(' ')[0]),
        survived: durationOf(survived),
        lost: durationOf(lost),
        crash: [durationOf(least), durationOf(most)],
      };
    });
}

function durationOf(text: string): number {
  const [, number = '', unit = ''] = /^([\d.]+) (s|min)/.exec(text) ?? [];
  return Number(number) * (unit === 'min' ? 60_000 : 1_000);
}
