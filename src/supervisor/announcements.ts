import { mkdtempSync, readdirSync, readFileSync, rmSync, watch, type FSWatcher } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  HEADER_BYTES,
  SLOT_BYTES,
  SUPERVISOR_VARIABLE,
  pidNamespace,
  type AnnouncedItem,
  type AnnouncedProcess,
} from '../client/announcement.ts';
import { unlessThrown } from '../util/errors.ts';
import { leasePath, parseChecksummed } from '../client/lease-file.ts';
import type { AnnouncedSession, AnnouncedTerm } from '../kube/lease/announcer.ts';
import type { Lease } from '../protocol/lease.ts';

/** An attempt of the supervised process to acquire a lock. The lock's Lease may have an entry for this attempt. */
export interface AnnouncedAttempt {
  readonly id: string;
  readonly lock: string;
  /** The lock's Lease as the supervised process last saw it. Set only if the process held the lock for a while. */
  readonly seen?: Lease | undefined;
}

/** A leadership term that the supervised process has started, or has tried to start. */
export interface LastTerm extends AnnouncedTerm {
  /** The Lease as the process last saw it. */
  readonly seen?: Lease | undefined;
}

/**
 * The sessions and election terms that one client has reported to the supervisor. If the client's process dies, the
 * supervisor revokes these sessions and ends these terms.
 */
export interface Announced {
  readonly process: AnnouncedProcess;
  readonly sessions: readonly (AnnouncedSession & {
    readonly attempts: readonly AnnouncedAttempt[];
  })[];
  readonly terms: readonly LastTerm[];
}

/**
 * Where to create the supervisor's directory. `/dev/shm` is preferred: it is in memory, and writable even with a
 * read-only root file system.
 */
const DIRECTORIES = ['/dev/shm', tmpdir()];
const OWN_PID_NAMESPACE = pidNamespace();

/**
 * A directory for reports to the supervisor. Each leasehold client in a supervised process writes one file there, which
 * lists its sessions and election terms.
 */
export class Announcements {
  readonly #directory: string;
  #watcher: FSWatcher | undefined;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Returns undefined if no directory can be written to. */
  static open(): Announcements | undefined {
    for (const parent of DIRECTORIES) {
      try {
        return new Announcements(mkdtempSync(join(parent, 'leasehold-')));
      } catch {
        // Not writable: try the next directory.
      }
    }
    return undefined;
  }

  /** The environment variable that tells the supervised command where this directory is. */
  get variables(): Record<string, string> {
    return { [SUPERVISOR_VARIABLE]: `${process.pid}:${this.#directory}` };
  }

  /**
   * Calls `listener` once, for the first process that writes a file into the directory. Does nothing if the node has
   * reached its limit of file watches (inotify).
   */
  onFirst(listener: (first: AnnouncedProcess) => void): void {
    try {
      this.#watcher = watch(this.#directory, { persistent: false }, () => {
        // Ignore read errors, because an uncaught error would terminate the supervisor and its command.
        const [first] = unlessThrown(() => this.read()) ?? [];
        if (!first) return;
        this.#stopWatching();
        listener(first.process);
      });
      this.#watcher.on('error', () => this.#stopWatching());
    } catch {
      // Ignore the error. The watch is optional, because the directory is read again when the command exits.
    }
  }

  read(): Announced[] {
    return readdirSync(this.#directory).flatMap((name) => {
      const announced = name.includes('.') ? undefined : this.#readOne(name);
      return announced ? [announced] : [];
    });
  }

  close(): void {
    this.#stopWatching();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Reads the file of one client. Returns undefined if the file was just deleted or cannot be read. */
  #readOne(name: string): Announced | undefined {
    const path = join(this.#directory, name);
    // If a copy of a Lease is unreadable, the supervisor gets the Lease from the API server instead.
    const leaseOf = (slot: number): Lease | undefined =>
      unlessThrown(() => parseChecksummed(readFileSync(leasePath(path, slot), 'utf8')));
    return unlessThrown(() => parse(readFileSync(path), leaseOf));
  }

  #stopWatching(): void {
    this.#watcher?.close();
    this.#watcher = undefined;
  }
}

/** Whether the reporting process is the supervisor's direct child, whose PID is `child`. */
export function isChild(announced: AnnouncedProcess, child: number): boolean {
  return (
    announced.pid === child &&
    announced.parent === process.pid &&
    announced.pidNamespace === OWN_PID_NAMESPACE
  );
}

/** Parses the file of one client. Returns undefined if the client has not finished writing the header. */
function parse(file: Buffer, leaseOf: (slot: number) => Lease | undefined): Announced | undefined {
  const header = lineAt(file, 0) as AnnouncedProcess | undefined;
  if (!header) return undefined;
  const items: (AnnouncedItem & { readonly seen?: Lease | undefined })[] = [];
  for (let at = HEADER_BYTES, slot = 0; at < file.length; at += SLOT_BYTES, slot += 1) {
    const item = lineAt(file, at) as AnnouncedItem | undefined;
    if (item) items.push(item.kind === 'session' ? item : { ...item, seen: leaseOf(slot) });
  }
  const sessions = items.flatMap((session) => {
    if (session.kind !== 'session') return [];
    const attempts = items.filter(
      (item) => item.kind === 'attempt' && item.session === session.name,
    );
    return [{ ...session, attempts }];
  });
  const terms = items.filter((item) => item.kind === 'term');
  return { process: header, sessions, terms } as Announced;
}

function lineAt(file: Buffer, position: number): unknown {
  const end = file.indexOf('\n', position);
  // The file consists of fixed-size slots. A slot that was never written contains zeros.
  if (end <= position || file[position] === 0) return undefined;
  return unlessThrown((): unknown => JSON.parse(file.toString('utf8', position, end)));
}
