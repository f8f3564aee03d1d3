import {
  closeSync,
  openSync,
  readlinkSync,
  rmSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import type { AnnouncedSession, AnnouncedTerm, Announcer } from '../kube/lease/announcer.ts';
import { builtins } from '../util/builtins.ts';
import { unlessThrown } from '../util/errors.ts';
import type { Lease } from '../protocol/lease.ts';
import type { Cluster, ClusterChoice, Overrides } from '../kube/cluster.ts';
import { leasePath, withChecksum } from './lease-file.ts';

/**
 * Environment variable with the directory in which a supervisor expects announcement files:
 * `<supervisor pid>:<directory>`.
 */
export const SUPERVISOR_VARIABLE = 'LEASEHOLD_SUPERVISOR';

/**
 * Size of the file header. Fixed-size slots follow it; each starts with one line of JSON, which is empty in a free
 * slot.
 */
export const HEADER_BYTES = 8_192;
export const SLOT_BYTES = 1_024;
/** Larger Leases are not cached on disk; the supervisor reads them from the API server instead. */
const MAX_LEASE_CHARACTERS = 65_536;

/** The file header: identifies the process and its API server. */
export interface AnnouncedProcess extends ClusterChoice, Overrides {
  readonly pid: number;
  readonly parent: number;
  /** A process id is unique only within its namespace. Undefined if the system has no such namespaces. */
  readonly pidNamespace: string | undefined;
  readonly server: string;
  readonly namespace: string;
}

export type AnnouncedItem =
  | ({ readonly kind: 'session' } & AnnouncedSession)
  | {
      readonly kind: 'attempt';
      readonly session: string;
      readonly id: string;
      readonly lock: string;
    }
  | ({ readonly kind: 'term' } & AnnouncedTerm);

/**
 * Creates the announcement file for `leasehold run`. Returns undefined if this process is not supervised or cannot
 * write the file.
 */
export function announcementOf(env: NodeJS.ProcessEnv, cluster: Cluster): Announcement | undefined {
  const [, directory] = /^\d+:(.+)$/s.exec(env[SUPERVISOR_VARIABLE] ?? '') ?? [];
  if (directory === undefined || !cluster.choice) return undefined;
  const header: AnnouncedProcess = {
    ...cluster.choice,
    pid: process.pid,
    parent: process.ppid,
    pidNamespace: pidNamespace(),
    server: cluster.access.server,
    namespace: cluster.namespace,
  };
  const text = line(header);
  if (Buffer.byteLength(text) > HEADER_BYTES) return undefined;
  const path = join(
    directory,
    `${String(process.pid)}-${builtins.crypto.randomBytes(4).toString('hex')}`,
  );
  let file: number;
  try {
    file = openSync(path, 'wx', 0o600);
  } catch {
    // The supervisor is gone or belongs to another user.
    return undefined;
  }
  return new Announcement(path, file, text);
}

export function pidNamespace(): string | undefined {
  return unlessThrown(() => readlinkSync('/proc/self/ns/pid'));
}

/**
 * A file that lists everything the supervisor must release if this process dies. A write to the page cache takes
 * microseconds, never blocks, and survives the process.
 */
export class Announcement implements Announcer {
  readonly #path: string;
  #file: number | undefined;
  readonly #sessions = new Map<string, number>();
  readonly #attempts = new Map<string, number>();
  readonly #sessionOf = new Map<string, string>();
  readonly #terms = new Map<string, number>();
  readonly #acquireTimes = new Map<string, string>();
  readonly #leases = new Set<number>();
  readonly #free: number[] = [];
  #slots = 0;

  constructor(path: string, file: number, header: string) {
    this.#path = path;
    this.#file = file;
    this.#write(header, 0);
  }

  sessionBegan({ name, uid, ttl }: AnnouncedSession): void {
    this.#put(this.#sessions, name, { kind: 'session', name, uid, ttl });
  }

  sessionEnded(session: string): void {
    this.#clear(this.#sessions, session);
    for (const [attempt, owner] of this.#sessionOf)
      if (owner === session) this.attemptSettled(attempt);
  }

  attemptBegan(session: string, attempt: string, lock: string): void {
    this.#sessionOf.set(attempt, session);
    this.#put(this.#attempts, attempt, { kind: 'attempt', session, id: attempt, lock });
  }

  attemptSettled(attempt: string): void {
    this.#sessionOf.delete(attempt);
    this.#clear(this.#attempts, attempt);
  }

  termBegan({ election, identity, acquireTime }: AnnouncedTerm): void {
    this.#acquireTimes.set(election, acquireTime);
    this.#put(this.#terms, election, { kind: 'term', election, identity, acquireTime });
  }

  termEnded(election: string, acquireTime: string): void {
    if (this.#acquireTimes.get(election) !== acquireTime) return;
    this.#acquireTimes.delete(election);
    this.#clear(this.#terms, election);
  }

  seen(key: string, lease: Lease | undefined): void {
    const slot = this.#attempts.get(key) ?? this.#terms.get(key);
    if (slot === undefined || this.#file === undefined) return;
    const text = lease && withChecksum(lease);
    if (!text || text.length > MAX_LEASE_CHARACTERS) {
      this.#removeLeaseFile(slot);
      return;
    }
    try {
      this.#leases.add(slot);
      writeFileSync(leasePath(this.#path, slot), text, { mode: 0o600 });
    } catch {
      // The disk is full: the supervisor reads the Lease from the API server.
    }
  }

  /** Keeps the file for the supervisor if a session or a term could not be ended. */
  close(): void {
    this.#end(this.#sessions.size + this.#terms.size === 0);
  }

  #write(text: string, position: number): void {
    if (this.#file === undefined) return;
    try {
      writeSync(this.#file, text, position);
    } catch {
      // The disk is full or the supervisor is gone. An incomplete file is useless, so delete it; after a crash, the
      // locks then expire by TTL.
      this.#end(true);
    }
  }

  /** An item that does not fit into a slot is omitted; after a crash, it expires by TTL. */
  #put(slots: Map<string, number>, key: string, item: AnnouncedItem): void {
    const text = line(item);
    if (Buffer.byteLength(text) > SLOT_BYTES) {
      this.#clear(slots, key);
      return;
    }
    const slot = slots.get(key) ?? this.#free.pop() ?? this.#slots++;
    slots.set(key, slot);
    this.#write(text, positionOf(slot));
  }

  #clear(slots: Map<string, number>, key: string): void {
    const slot = slots.get(key);
    if (slot === undefined) return;
    slots.delete(key);
    this.#free.push(slot);
    this.#write('\n', positionOf(slot));
    this.#removeLeaseFile(slot);
  }

  #removeLeaseFile(slot: number): void {
    if (!this.#leases.delete(slot)) return;
    try {
      rmSync(leasePath(this.#path, slot), { force: true });
    } catch {
      // The file keeps its old content, which may be stale.
    }
  }

  #end(shouldDelete: boolean): void {
    const file = this.#file;
    if (file === undefined) return;
    this.#file = undefined;
    try {
      if (!shouldDelete) return;
      for (const slot of this.#leases) this.#removeLeaseFile(slot);
      unlinkSync(this.#path);
    } catch {
      // The file is gone already.
    } finally {
      closeSync(file);
    }
  }
}

function positionOf(slot: number): number {
  return HEADER_BYTES + slot * SLOT_BYTES;
}

function line(value: unknown): string {
  return `${JSON.stringify(value)}\n`;
}
