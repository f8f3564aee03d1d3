import { description } from '../../../src/admin/output/description.ts';
import { listing } from '../../../src/admin/output/listing.ts';
import { formatEntry, parseEntry, type Entry } from '../../../src/protocol/entry.ts';
import { microTime, type Lease } from '../../../src/protocol/lease.ts';
import { factsOf, type Facts } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import type { LastRun, Plan } from '../../../src/protocol/schedule.ts';
import type { View } from '../../../src/inspect/views.ts';

/** When somebody looks at these Leases. */
export const AT = Date.parse('2026-11-21T09:30:13Z');

/** So many seconds before that. */
export function ago(seconds: number): string {
  return microTime(AT - seconds * 1_000);
}

type Metadata = Partial<Lease['metadata']>;

export function lease(name: string, metadata: Metadata = {}, spec: Lease['spec'] = {}): Lease {
  return { metadata: { name, namespace: 'ns', uid: `uid-${name}`, ...metadata }, spec };
}

/** The session `web-1-0a` is the heartbeat of process `web-1`. */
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

/** What a session writes into the Lease of a lock. */
export function entry(of: string, words: Readonly<Record<string, string | number>> = {}): string {
  const all = { v: 1, session: of, uid: `uid-${of}`, ttl: 15, mode: 'exclusive', ...words };
  return Object.entries(all)
    .map(([word, value]) => `${word}=${String(value)}`)
    .join(' ');
}

/** An entry that says this besides; undefined where nothing can be read of it. */
export function entryWith(more: string): Entry | undefined {
  const since = '2026-11-21T09:30:05.000000Z';
  const fields = { session: 's', sessionUid: 'u', ttl: 15, mode: 'shared', since } as const;
  return parseEntry('1f9a3c21-17', formatEntry({ ...fields, more }));
}

/** @param entries - by the rest of their annotations, such as `holder/0a-1` */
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
  return lease(name, { labels: { 'leasehold.dev/role': 'lock' }, annotations }, spec);
}

/** Of a job that runs every ten minutes. */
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

/** A run that has taken a minute. */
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

export function look(...leases: readonly Lease[]): Snapshot {
  return new Snapshot(leases.map(factsOf), AT);
}

export function views(...leases: readonly Lease[]): View[] {
  const snapshot = look(...leases);
  return [...snapshot.views(snapshot.facts)];
}

/** As `leasehold ls` shows those of one kind. */
export function listed(snapshot: Snapshot, kind: Facts['kind'], wide = false): string[] {
  const facts = snapshot.facts.filter((one) => one.kind === kind);
  return [...listing(snapshot, facts, { namespaces: false, wide })];
}

/** As `leasehold describe` shows it. */
export function described(view: View, restarted: readonly string[] = []): string[] {
  const known = { nodes: new Map<string, string>(), events: [], at: AT };
  return [...description(view, { ...known, restarted: new Set(restarted) })];
}
