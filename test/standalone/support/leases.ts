import { description } from '../../../src/admin/commands/describe/description.ts';
import { listing } from '../../../src/admin/commands/ls/listing.ts';
import { formatEntry, parseEntry, type Entry } from '../../../src/protocol/entry.ts';
import { microTime, type Lease } from '../../../src/protocol/lease.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { holderIdentityOf } from '../../../src/protocol/settle.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { factsOf, type Facts } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { LastRun, Plan } from '../../../src/protocol/schedule.ts';
import type { View } from '../../../src/inspect/views.ts';

/** The current time in tests that use these Leases. */
export const AT = Date.parse('2026-11-21T09:30:13Z');

/** The timestamp `seconds` before {@link AT}. */
export function ago(seconds: number): string {
  return microTime(AT - seconds * 1_000);
}

type Metadata = Partial<Lease['metadata']>;

export function lease(name: string, metadata: Metadata = {}, spec: Lease['spec'] = {}): Lease {
  return { metadata: { name, namespace: 'ns', uid: `uid-${name}`, ...metadata }, spec };
}

/**
 * Returns a session Lease that was renewed `renewed` seconds ago. The `holderIdentity` is `name` without the last part.
 * For example, the session `web-1-0a` belongs to the process `web-1`.
 */
export function session(
  name: string,
  renewed = 1,
  metadata: Metadata = {},
  spec: Lease['spec'] = {},
): Lease {
  const holderIdentity = name.slice(0, name.lastIndexOf('-'));
  return lease(
    name,
    { labels: { 'leasehold.dev/role': 'session' }, ...metadata },
    { holderIdentity, leaseDurationSeconds: 15, renewTime: ago(renewed), ...spec },
  );
}

/**
 * Returns the annotation value for a holder or waiter of a lock. `of` is the name of the session that holds or waits.
 */
export function entry(of: string, fields: Readonly<Record<string, string | number>> = {}): string {
  const all = { v: 1, session: of, uid: `uid-${of}`, ttl: 15, mode: 'exclusive', ...fields };
  return Object.entries(all)
    .map(([word, value]) => `${word}=${value}`)
    .join(' ');
}

/**
 * Formats a lock entry with the extra `key=value` fields in `more`, and parses it again. Returns undefined if the entry
 * is malformed.
 */
export function entryWith(more: string): Entry | undefined {
  const since = '2026-11-21T09:30:05.000000Z';
  const fields = { session: 's', sessionUid: 'u', ttl: 15, mode: 'shared', since } as const;
  return parseEntry('1f9a3c21-17', formatEntry({ ...fields, more }));
}

/**
 * Returns the Lease of a lock.
 *
 * @param entries - its annotations. A key may be abbreviated: `holder/0a-1` stands for `holder.leasehold.dev/0a-1`.
 */
export function lock(
  name: string,
  entries: Readonly<Record<string, string>> = {},
  spec?: Lease['spec'],
): Lease {
  const annotations = Object.fromEntries(
    Object.entries(entries).map(([key, text]) => [
      key.replace(/^(holder|queue)\//, '$1.leasehold.dev/'),
      text,
    ]),
  );
  const metadata = { labels: { 'leasehold.dev/role': 'lock' }, annotations };
  const holderIdentity = holderIdentityOf(parseRecord(lease(name, metadata)).holders);
  return lease(name, metadata, { holderIdentity, ...spec });
}

/** The plan of a job that runs every ten minutes. */
export const PLAN: Plan = {
  every: 600_000,
  cron: undefined,
  timeZone: undefined,
  catchUp: 'skip',
  atMost: 300_000,
  atLeast: 0,
  retries: 0,
  backoff: 0,
};

/** Returns the record of a successful job run that started at `tick` and took one minute. */
export function lastRun(tick: number, more: Partial<LastRun> = {}): LastRun {
  return {
    tick,
    began: tick,
    ended: tick + 60_000,
    outcome: 'done',
    message: undefined,
    process: 'billing-x2kq4',
    session: 'billing-x2kq4-1f9a3c21',
    tryNumber: 1,
    retries: 0,
    firstBegan: undefined,
    request: undefined,
    ...more,
  };
}

export function snapshotOf(...leases: readonly Lease[]): Snapshot {
  return new Snapshot(leases.map(factsOf), AT);
}

export function views(...leases: readonly Lease[]): View[] {
  const snapshot = snapshotOf(...leases);
  return [...snapshot.views(snapshot.facts)];
}

/** The output of `leasehold ls` for one kind. */
export function listed(snapshot: Snapshot, kind: Facts['kind'], wide = false): string[] {
  const facts = snapshot.facts.filter((one) => one.kind === kind);
  return [...listing(snapshot, facts, { namespaces: false, wide })];
}

/** The output of `leasehold describe`. */
export function described(
  snapshot: Snapshot,
  facts = snapshot.facts[0],
  restarted: readonly string[] = [],
): string[] {
  if (!facts) throw new Error('the snapshot is empty');
  const problems = new Diagnosis(snapshot, new Map(restarted.map((name) => [name, 'proven']))).of(
    facts,
  );
  return [
    ...description(snapshot.view(facts), {
      nodes: new Map(),
      events: [],
      at: snapshot.at,
      problems,
    }),
  ];
}

/** A free lock that was resized to 0 permits. */
export function pausedLock(name: string): Lease {
  const annotations = { 'leasehold.dev/permits': 'limit=0 stated=1' };
  return lease(name, { labels: { 'leasehold.dev/role': 'lock' }, annotations });
}
