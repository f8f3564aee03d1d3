import { isAborted } from '../../util/abort.ts';
import type { Clock, Random } from '../../util/clock.ts';
import {
  collect,
  GONE,
  currentVersion,
  type ListResult,
  type Collection,
  type Listable,
} from './collection.ts';
import { LineSplitter } from '../transport/line-splitter.ts';
import { noResponse, type Failure } from '../outcome.ts';
import type { Requests } from '../transport/requests.ts';
import {
  keepConnected,
  WATCH_END_GRACE_MS,
  OPEN_DEADLINE_MS,
  readConnection,
  type Ending,
} from '../transport/keep-connected.ts';
import { WatchEvent } from './watch-event.ts';
import type { WatchStream } from './watch-stream.ts';

export interface CollectionListener<Item> {
  /** Receives all objects: at the start, and again whenever changes may have been missed. */
  listed(listed: ListResult<Item>): void;
  /** An object was created or changed. */
  written(kept: Item): void;
  /** An object was deleted. The argument is its last state. */
  deleted(kept: Item): void;
  /**
   * Called when the list or watch has failed. No events arrive until `resumed()` or `listed()` is called. If this
   * callback throws, the watch stops.
   */
  interrupted(failure: Failure, everListed: boolean): void;
  /** Called when the watch has reconnected after an interruption, without missing any event. */
  resumed?(): void;
  /** The server has shown activity, for example by sending a bookmark or ending the watch. */
  onActivity?(): void;
}

interface WatchDeps {
  readonly requests: Requests;
  readonly clock: Clock;
  readonly random: Random;
}

interface CollectionEnding {
  /** Whether a relist is needed, because resuming from the last resourceVersion could miss events. */
  readonly missed: boolean;
  readonly failure: Failure | undefined;
  /** Whether the server ended the watch without sending any data. */
  readonly isSilent?: boolean;
}

/**
 * The approximate `timeoutSeconds` of a watch. Bookmarks are not guaranteed, so an idle watch is normal. A connection
 * is considered dead only if the server does not end the watch on time.
 */
const LIFETIME_SECONDS = 90;
/**
 * Maximum backoff after a 403. It is long, because a 403 persists until an administrator grants the permission, or
 * forever if the namespace was deleted.
 */
const MAX_FORBIDDEN_BACKOFF_MS = 80_000;
/** The statuses for a resourceVersion that is too old or unknown to the server. */
const BAD_VERSION_STATUSES: readonly number[] = [GONE, 400];

/**
 * Lists and watches a collection, like client-go's reflector. A new connection resumes from the last resourceVersion.
 * If that version has expired (410), or the connection was dead, the collection is listed again.
 */
export class CollectionWatch<Item> {
  readonly #deps: WatchDeps;
  readonly #collection: Collection;
  readonly #keep: (item: Listable) => Item | undefined;
  readonly #listener: CollectionListener<Item>;
  /** The resourceVersion from which the next watch resumes; undefined if a list is needed. */
  #version: string | undefined;
  #everListed = false;
  #interrupted = false;

  /** @param keep - transforms an object into the value to store; returns undefined to drop the object */
  constructor(
    deps: WatchDeps,
    collection: Collection,
    keep: (item: Listable) => Item | undefined,
    listener: CollectionListener<Item>,
  ) {
    this.#deps = deps;
    this.#collection = collection;
    this.#keep = keep;
    this.#listener = listener;
  }

  run(signal: AbortSignal): Promise<void> {
    let wasUnreachable = false;
    const connect = async (): Promise<Ending> => {
      const failure = await this.#listAndWatch(signal);
      if (failure && !isAborted(signal)) {
        this.#interrupted = true;
        this.#listener.interrupted(failure, this.#everListed);
      }
      // A restarted API server may reject the first watch with 403 or 410. The backoff of the outage must not delay the next.
      const isUnreachable = failure?.kind === 'unknown';
      const resetsBackoff = wasUnreachable && !isUnreachable;
      wasUnreachable = isUnreachable;
      return { failure, resetsBackoff };
    };
    return keepConnected(this.#deps, connect, signal, MAX_FORBIDDEN_BACKOFF_MS);
  }

  /** Lists the collection if needed, then watches it until the connection ends. */
  async #listAndWatch(signal: AbortSignal): Promise<Failure | undefined> {
    const { requests, random } = this.#deps;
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
      if (opened.kind !== 'refused' || !BAD_VERSION_STATUSES.includes(opened.status)) return opened;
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
   * Whether the last seen resourceVersion is higher than the server's current resourceVersion. That happens after an
   * etcd restore. A watch from the higher version would report nothing until the server has reached that version.
   */
  async #isAhead(signal: AbortSignal): Promise<boolean> {
    const now = await currentVersion(this.#deps.requests, this.#collection, signal);
    const [last, ours] = [now, this.#version].map((version = '') =>
      /^\d+$/.test(version) ? BigInt(version) : undefined,
    );
    return last !== undefined && ours !== undefined && last < ours;
  }

  /** @param lifetime - after how many milliseconds the server should end the watch */
  #read(stream: WatchStream, lifetime: number, signal: AbortSignal): Promise<CollectionEnding> {
    const { clock } = this.#deps;
    const splitter = new LineSplitter();
    const endsAt = clock.now() + lifetime + WATCH_END_GRACE_MS;
    let isSilent = true;
    const broken = (error: unknown): CollectionEnding => ({
      missed: true,
      failure: noResponse(error),
    });
    const reader = {
      idleTimeout: () => endsAt - clock.now(),
      read: (bytes: Buffer) => {
        isSilent = false;
        this.#listener.onActivity?.();
        for (const line of splitter.push(bytes)) {
          const ending = this.#handleEvent(WatchEvent.of(line));
          if (ending) return ending;
        }
        return undefined;
      },
      broken,
      silent: () =>
        broken(new Error('the connection is dead: the watch did not end at its timeout')),
      ended: (error: Error | undefined) => {
        if (!error) this.#listener.onActivity?.();
        return { missed: false, failure: error && noResponse(error), isSilent: !error && isSilent };
      },
    };
    return readConnection<CollectionEnding>(stream, clock, reader, signal).ended;
  }

  /**
   * Handles one watch event. Returns undefined if the watch continues. If the event ends the watch, returns the reason.
   */
  #handleEvent(event: WatchEvent): CollectionEnding | undefined {
    if (event.type === 'ERROR') {
      const { code, message } = event.error();
      const error = new Error(`the watch ended with ${code}: ${message}`);
      const failure = { ...noResponse(error), ...(code >= 500 && { status: code }) };
      return { missed: true, failure: code === GONE ? undefined : failure };
    }
    const item = event.object();
    const { resourceVersion } = item.metadata;
    // Validate the version, because the next watch resumes from it.
    if (typeof resourceVersion !== 'string') throw new Error('an event has no resourceVersion');
    this.#version = resourceVersion;
    if (event.type === 'BOOKMARK') return undefined;
    const kept = this.#keep(item);
    if (kept === undefined) return undefined;
    if (event.type === 'DELETED') this.#listener.deleted(kept);
    else this.#listener.written(kept);
    return undefined;
  }
}
