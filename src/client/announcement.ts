import {
  closeSync,
  openSync,
  readlinkSync,
  rmSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { AnnouncedSession, AnnouncedTerm, Announcer } from '../kube/lease/announcer.ts';
import { builtins } from '../util/builtins.ts';
import { textOf, unlessThrown } from '../util/errors.ts';
import type { Lease } from '../protocol/lease.ts';
import type { Cluster, ClusterChoice, Overrides } from '../kube/cluster.ts';
import { leasePath, withChecksum } from './lease-file.ts';

/**
 * The environment variable that `leasehold run` sets for its child process. The child writes a file with its locks into
 * the given directory. The value is `<supervisor pid>:<directory>`.
 */
export const SUPERVISOR_VARIABLE = 'LEASEHOLD_SUPERVISOR';

/**
 * The size of the file header. Fixed-size slots follow the header. Each slot starts with one line of JSON, or with an
 * empty line if the slot is free.
 */
export const HEADER_BYTES = 8_192;
export const SLOT_BYTES = 1_024;
/**
 * The maximum size of a Lease in the disk cache for the supervisor (`leasehold run`). The supervisor reads larger
 * Leases from the API server.
 */
const MAX_LEASE_CHARACTERS = 65_536;

/** The file header: identifies the process and its API server. */
export interface AnnouncedProcess extends ClusterChoice, Overrides {
  readonly pid: number;
  readonly parent: number;
  /** The Linux PID namespace in which `pid` is valid. Undefined on systems without PID namespaces. */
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
 * Creates a file for the supervisor, `leasehold run`. This process lists its sessions, locks and leadership terms in
 * that file. Returns undefined if there is no supervisor, or the file cannot be created.
 *
 * @param warn - called at most once, if the file cannot be created or written
 */
export function announcementOf(
  env: NodeJS.ProcessEnv,
  cluster: Cluster,
  warn: (message: string) => void,
): Announcement | undefined {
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
  const path = join(directory, `${process.pid}-${builtins.crypto.randomBytes(4).toString('hex')}`);
  const onError = (error: unknown): void => {
    warn(
      `if this process crashes, its locks and elections wait for their TTL, because it cannot report them to leasehold run (${textOf(error)}): let it write to ${dirname(directory)}, as the same user as leasehold run`,
    );
  };
  let file: number;
  try {
    file = openSync(path, 'wx', 0o600);
  } catch (error) {
    // The supervisor is gone or belongs to another user, or the runtime denies the access.
    onError(error);
    return undefined;
  }
  return new Announcement(path, file, text, onError);
}

export function pidNamespace(): string | undefined {
  return unlessThrown(() => readlinkSync('/proc/self/ns/pid'));
}

/**
 * A file that lists the sessions, locks and leadership terms of this process. If the process dies, the supervisor
 * (`leasehold run`) reads the file and releases them. Writes are synchronous but take only microseconds, because they
 * go to the page cache. The page cache survives a crash of the process.
 */
export class Announcement implements Announcer {
  readonly #path: string;
  readonly #onError: (error: unknown) => void;
  #file: number | undefined;
  readonly #sessions = new Map<string, number>();
  readonly #attempts = new Map<string, number>();
  readonly #sessionOf = new Map<string, string>();
  readonly #terms = new Map<string, number>();
  readonly #acquireTimes = new Map<string, string>();
  readonly #leases = new Set<number>();
  readonly #free: number[] = [];
  #slots = 0;

  constructor(path: string, file: number, header: string, onError: (error: unknown) => void) {
    this.#onError = onError;
    this.#path = path;
    this.#file = file;
    this.#write(header, 0);
  }

  sessionBegan({ name, uid, ttl, crashDelayMs }: AnnouncedSession): void {
    this.#put(this.#sessions, name, { kind: 'session', name, uid, ttl, crashDelayMs });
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

  termBegan({ election, identity, acquireTime, crashDelayMs }: AnnouncedTerm): void {
    this.#acquireTimes.set(election, acquireTime);
    this.#put(this.#terms, election, {
      kind: 'term',
      election,
      identity,
      acquireTime,
      crashDelayMs,
    });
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
      // The disk is full. The supervisor will read the Lease from the API server instead.
    }
  }

  /**
   * Closes and deletes the file. Keeps the file if it still lists a session or a leadership term, so that the
   * supervisor can clean up.
   */
  close(): void {
    this.#end(this.#sessions.size + this.#terms.size === 0);
  }

  #write(text: string, position: number): void {
    if (this.#file === undefined) return;
    try {
      // Write a buffer, because Deno ignores the position when it writes a string.
      const bytes = Buffer.from(text);
      writeSync(this.#file, bytes, 0, bytes.length, position);
    } catch (error) {
      // The disk is full or the supervisor is gone. Delete the file, because an incomplete file is useless. If this
      // process then crashes, its locks are freed only when the TTL expires.
      this.#end(true);
      // A logger that throws must not interrupt the lock operation that caused this write.
      unlessThrown(() => this.#onError(error));
    }
  }

  /**
   * Writes a session, lock attempt or leadership term into a slot of the file. An item that does not fit into a slot is
   * omitted. After a crash, such an item is released only when its TTL expires.
   */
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
      // The cached Lease could not be deleted, so a stale copy stays on disk.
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
