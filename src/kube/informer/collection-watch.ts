import { isAborted } from '../../util/abort.ts';
import type { Clock, Random } from '../../util/clock.ts';
import {
  collect,
  GONE,
  versionNow,
  type Collected,
  type Collection,
  type Listable,
} from './collection.ts';
import { LineSplitter } from '../transport/line-splitter.ts';
import { unanswered, type Failure } from '../outcome.ts';
import type { Requests } from '../transport/transport.ts';
import {
  keepConnected,
  LATE_END_MS,
  OPEN_DEADLINE_MS,
  readConnection,
  type Ending,
} from '../transport/keep-connected.ts';
import { WatchEvent } from './watch-event.ts';
import type { WatchStream } from './watch-stream.ts';

export interface CollectionListener<Kept> {
  /** All objects: at the start, and again if changes may have been missed. */
  listed(listed: Collected<Kept>): void;
  /** An object was created or changed. */
  written(kept: Kept): void;
  /** An object was deleted. This was its last state. */
  deleted(kept: Kept): void;
  /** No changes arrive until `resumed` or `listed` is called. An error that this throws ends the watch. */
  interrupted(failure: Failure, everListed: boolean): void;
  /** The watch continues, and no change was missed. */
  resumed?(): void;
  /** The server has sent something, such as a bookmark or the end of the watch. */
  heard?(): void;
}

interface WatchParts {
  readonly requests: Requests;
  readonly clock: Clock;
  readonly random: Random;
}

interface CollectionEnding {
  /** Whether changes may be missed if the next connection continues from the last version. */
  readonly missed: boolean;
  readonly failure: Failure | undefined;
  /** Whether the server has sent nothing but the end. */
  readonly isSilent?: boolean;
}

/**
 * The server ends a watch after about this time. Until then it may be silent, as bookmarks are not guaranteed. So only a
 * connection that does not end in time is dead.
 */
const LIFETIME_SECONDS = 90;
/** Somebody has to grant a missing permission. In a deleted namespace it never comes. */
const MOST_FORBIDDEN_BACKOFF_MS = 80_000;
/** The answers to a version that is too old or that the server does not know. */
const DOUBTS_VERSION: readonly number[] = [GONE, 400];

/**
 * Follows all objects of a collection: a list, and a watch from its version on. A new connection continues from the last
 * version. If the server does not know that version any more (410), or the connection was dead, it lists again.
 */
export class CollectionWatch<Kept> {
  readonly #parts: WatchParts;
  readonly #collection: Collection;
  readonly #keep: (item: Listable) => Kept | undefined;
  readonly #listener: CollectionListener<Kept>;
  /** Where the next watch continues; undefined if a list is needed. */
  #version: string | undefined;
  #everListed = false;
  #interrupted = false;

  /** @param keep - returns what to keep of an object; undefined for an object that nobody needs */
  constructor(
    parts: WatchParts,
    collection: Collection,
    keep: (item: Listable) => Kept | undefined,
    listener: CollectionListener<Kept>,
  ) {
    this.#parts = parts;
    this.#collection = collection;
    this.#keep = keep;
    this.#listener = listener;
  }

  run(signal: AbortSignal): Promise<void> {
    const connect = async (): Promise<Ending> => {
      const failure = await this.#once(signal);
      if (failure && !isAborted(signal)) {
        this.#interrupted = true;
        this.#listener.interrupted(failure, this.#everListed);
      }
      return { failure };
    };
    return keepConnected(this.#parts, connect, signal, MOST_FORBIDDEN_BACKOFF_MS);
  }

  /** Lists if needed, and reads one connection of the watch. */
  async #once(signal: AbortSignal): Promise<Failure | undefined> {
    const { requests, random } = this.#parts;
    if (this.#version === undefined) {
      const listed = await collect(requests, this.#collection, this.#keep, signal);
      if (listed.kind !== 'done') return listed;
      this.#version = listed.body.resourceVersion;
      this.#everListed = true;
      this.#interrupted = false;
      this.#listener.listed(listed.body);
    }
    const { path, selector } = this.#collection;
    const lifetime = Math.round(LIFETIME_SECONDS * (1 + random() / 3));
    const query: Record<string, string> = {
      watch: 'true',
      allowWatchBookmarks: 'true',
      resourceVersion: this.#version,
      timeoutSeconds: String(lifetime),
      ...(selector === undefined ? {} : { labelSelector: selector }),
    };
    const opened = await requests.openWatch(path, query, OPEN_DEADLINE_MS, signal);
    if (opened.kind !== 'done') {
      if (opened.kind !== 'refused' || !DOUBTS_VERSION.includes(opened.status)) return opened;
      this.#version = undefined;
      return opened.status === GONE ? undefined : opened;
    }
    if (this.#interrupted) {
      this.#interrupted = false;
      this.#listener.resumed?.();
    }
    const { missed, failure, isSilent } = await this.#read(opened.body, lifetime * 1_000, signal);
    if (missed || (isSilent && (await this.#isAhead(signal)))) this.#version = undefined;
    return failure;
  }

  /**
   * Whether our version is newer than the server's, as after a restore of etcd. Then a watch would not report any change
   * until the server reaches that version.
   */
  async #isAhead(signal: AbortSignal): Promise<boolean> {
    const now = await versionNow(this.#parts.requests, this.#collection, signal);
    const [last, asked] = [now, this.#version].map((version = '') =>
      /^\d+$/.test(version) ? BigInt(version) : undefined,
    );
    return last !== undefined && asked !== undefined && last < asked;
  }

  /** @param lifetime - after how many milliseconds the server should end the watch */
  #read(stream: WatchStream, lifetime: number, signal: AbortSignal): Promise<CollectionEnding> {
    const { clock } = this.#parts;
    const splitter = new LineSplitter();
    const endsAt = clock.now() + lifetime + LATE_END_MS;
    let isSilent = true;
    const broken = (error: unknown): CollectionEnding => ({
      missed: true,
      failure: unanswered(error),
    });
    const reader = {
      patience: () => endsAt - clock.now(),
      read: (bytes: Buffer) => {
        isSilent = false;
        this.#listener.heard?.();
        for (const line of splitter.push(bytes)) {
          const ending = this.#take(WatchEvent.of(line));
          if (ending) return ending;
        }
        return undefined;
      },
      broken,
      silent: () => broken(new Error('the connection is dead: the watch did not end in its time')),
      ended: (error: Error | undefined) => {
        if (!error) this.#listener.heard?.();
        return { missed: false, failure: error && unanswered(error), isSilent: !error && isSilent };
      },
    };
    return readConnection<CollectionEnding>(stream, clock, reader, signal).ended;
  }

  /** @returns the end of the watch, if this event ends it */
  #take(event: WatchEvent): CollectionEnding | undefined {
    if (event.type === 'ERROR') {
      const { code, message } = event.error();
      const error = new Error(`the watch ended with ${String(code)}: ${message}`);
      return { missed: true, failure: code === GONE ? undefined : unanswered(error) };
    }
    const item: Listable = event.object();
    const { resourceVersion } = item.metadata;
    // The next watch would ask for this version.
    if (typeof resourceVersion !== 'string') throw new Error('an event does not tell its version');
    this.#version = resourceVersion;
    if (event.type === 'BOOKMARK') return undefined;
    const kept = this.#keep(item);
    if (kept === undefined) return undefined;
    if (event.type === 'DELETED') this.#listener.deleted(kept);
    else this.#listener.written(kept);
    return undefined;
  }
}
