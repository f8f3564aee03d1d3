import type { Deps } from '../../util/deps.ts';
import { onNextTick } from '../../util/soon.ts';
import {
  FLUSH_THRESHOLD,
  LineSplitter,
  PROTOCOL,
  type FromClient,
  type AdminQuery,
} from '../server/messages.ts';
import type { Channel, Endpoint } from '../server/network.ts';
import type { SessionCredentials, Service } from './service.ts';
import { ExponentialBackoff } from '../../util/backoff.ts';
import { decodeFromServer, type ServerMessage } from '../server/decode.ts';

/** Minimum number of heartbeats that a client sends per TTL. */
const HEARTBEATS_PER_TTL = 6;
/**
 * How long to wait for the server's `welcome` response to the `hi` (authentication) message. After that the client
 * reconnects, because `hi` may have been lost.
 */
const WELCOME_TIMEOUT_MS = 3_000;
const BACKOFF = { initialMs: 20, maxMs: 1_000, jitter: [0.5, 1] } as const;
/** How long to wait for the server to close the connection after the client has sent its final `bye` message. */
const GOODBYE_TIMEOUT_MS = 500;

/**
 * The connection of this process to one lock server. It reconnects until {@link end} is called or the server leaves the
 * service.
 */
export class ServerConnection {
  readonly endpoint: Endpoint;
  /** How long the server keeps this client's locks after the client's last message, in ms. */
  ttl = 0;
  /** Why the last connection closed or could not be opened. */
  lastError: string | undefined;
  /** Whether the service's member list contains this server. */
  isMember = true;
  /** The error message that the server sent before it closed the last connection, if any. */
  rejection: string | undefined;
  readonly #service: Service;
  readonly #deps: Deps;
  readonly #credentials: SessionCredentials;
  #channel: Channel | undefined;
  #lines = new LineSplitter();
  #out = '';
  #lastHeartbeat = 0;
  /** Send times of the heartbeats that have no response yet, by heartbeat number. */
  readonly #pendingHeartbeats = new Map<number, number>();
  #cancelHeartbeat: () => void = () => undefined;
  #cancelDial: () => void = () => undefined;
  readonly #backoff = new ExponentialBackoff(BACKOFF, () => this.#deps.random());
  #lastQueryId = 0;
  readonly #pendingQueries = new Map<number, (response: unknown) => void>();
  #isRetired = false;
  #onClosed: () => void = () => undefined;

  constructor(service: Service, credentials: SessionCredentials, endpoint: Endpoint) {
    this.#service = service;
    this.#deps = service.context.deps;
    this.#credentials = credentials;
    this.endpoint = endpoint;
    this.#dial();
  }

  /** Whether the connection is open or being opened. */
  get isConnected(): boolean {
    return this.#channel !== undefined;
  }

  /** Whether the server has authenticated this client on the current connection. */
  get isReady(): boolean {
    return this.ttl > 0 && this.#channel !== undefined;
  }

  /** Sends a message. Messages are batched until the next tick, up to {@link FLUSH_THRESHOLD}. */
  send(message: FromClient): void {
    if (!this.#channel) return;
    if (this.#out === '') onNextTick(this.#flush);
    this.#out += `${JSON.stringify(message)}\n`;
    if (this.#out.length >= FLUSH_THRESHOLD) this.#flush();
  }

  /**
   * Sends a heartbeat. The server responds with a list of partitions: those that it still owns and that this client
   * uses on this connection. The response extends the validity of this client's locks only in the listed partitions.
   */
  sendHeartbeat(): void {
    this.#lastHeartbeat += 1;
    this.#pendingHeartbeats.set(this.#lastHeartbeat, this.#deps.clock.now());
    this.send(['beat', this.#lastHeartbeat]);
  }

  /** @returns undefined if the connection closes before the response arrives */
  query(query: AdminQuery): Promise<unknown> {
    if (!this.isReady) return Promise.resolve(undefined);
    this.#lastQueryId += 1;
    const queryId = this.#lastQueryId;
    this.send(['question', queryId, query]);
    return new Promise((resolve) => this.#pendingQueries.set(queryId, resolve));
  }

  /**
   * Sends the `bye` message, which releases all locks of the session, and closes the connection. The client must no
   * longer rely on any lock.
   *
   * @returns true if the message was sent, and the server then closed the connection in time
   */
  async end(): Promise<boolean> {
    this.retire();
    const channel = this.#channel;
    if (!channel || !this.isReady) {
      channel?.destroy();
      return false;
    }
    this.send(['bye']);
    // A close before the next tick would discard the message, and the heartbeat timer may close the connection itself.
    // Neither must count as the server's acknowledgement.
    this.#flush();
    this.#cancelHeartbeat();
    return new Promise((resolve) => {
      const cancel = this.#deps.clock.schedule(GOODBYE_TIMEOUT_MS, () => {
        channel.destroy();
        resolve(false);
      });
      this.#onClosed = () => {
        cancel();
        resolve(true);
      };
    });
  }

  /**
   * Stops reconnecting and attaching to partitions. The current connection stays open, so that the remaining locks can
   * be released.
   */
  retire(): void {
    this.#isRetired = true;
    this.#cancelDial();
  }

  #opened(): void {
    this.#cancelHeartbeat = this.#deps.clock.schedule(WELCOME_TIMEOUT_MS, () =>
      this.#closeUnresponsive(),
    );
    const { session, uid, secret } = this.#credentials;
    this.send(['hi', PROTOCOL, session, uid, secret, this.#service.nextConnection()]);
  }

  #received(text: string): void {
    for (const line of this.#lines.push(text) ?? []) {
      if (!this.#channel) return;
      const message = decodeFromServer(line);
      if (message) this.#handleMessage(message);
    }
  }

  #closed(reason: string): void {
    this.#channel = undefined;
    this.lastError = this.rejection ?? reason;
    this.#cancelHeartbeat();
    this.#out = '';
    this.#pendingHeartbeats.clear();
    for (const respond of this.#pendingQueries.values()) respond(undefined);
    this.#pendingQueries.clear();
    this.#onClosed();
    this.#service.onDisconnected(this);
    this.ttl = 0;
    if (this.#isRetired || !this.isMember) return;
    const delay = this.#backoff.next();
    this.#cancelDial = this.#deps.clock.schedule(delay, () => this.#dial());
  }

  #dial(): void {
    this.#lines = new LineSplitter();
    this.rejection = undefined;
    const isCurrent = (): boolean => this.#channel === channel;
    const channel = this.#service.context.network.dial(this.endpoint, {
      opened: () => {
        if (isCurrent()) this.#opened();
      },
      received: (text) => {
        if (isCurrent()) this.#received(text);
      },
      closed: (reason) => {
        if (isCurrent()) this.#closed(reason);
      },
    });
    this.#channel = channel;
  }

  #handleMessage(message: ServerMessage): void {
    switch (message.kind) {
      case 'welcome':
        this.ttl = message.ttl;
        this.lastError = undefined;
        this.#cancelHeartbeat();
        this.#scheduleHeartbeat();
        break;
      case 'refused':
        this.rejection = message.reason;
        break;
      case 'owns':
        if (!this.#isRetired)
          this.#service.onPartitionOwned(this, message.partition, message.epoch);
        break;
      case 'gone':
        this.#service.onPartitionGone(this, message.partition);
        break;
      case 'beat': {
        const sentAt = this.#pendingHeartbeats.get(message.beat);
        this.#pendingHeartbeats.delete(message.beat);
        if (sentAt === undefined) break;
        // Reset the reconnect backoff on a heartbeat response, not on authentication. A server may reject a client
        // right after authentication, and that client must not reconnect in a tight loop.
        this.#backoff.reset();
        for (const { partition, epoch } of message.partitions) {
          this.#service.confirmed(this, partition, epoch, sentAt);
        }
        break;
      }
      case 'answer':
        this.#pendingQueries.get(message.id)?.(message.response);
        this.#pendingQueries.delete(message.id);
        break;
      default:
        this.#service.onPartitionMessage(this, message);
    }
  }

  #scheduleHeartbeat(): void {
    const { clock } = this.#deps;
    const interval = this.ttl / HEARTBEATS_PER_TTL;
    const due = clock.now() + interval;
    this.#cancelHeartbeat = clock.schedule(interval, () => {
      const now = clock.now();
      const [oldest = now] = this.#pendingHeartbeats.values();
      // If this timer fired late, the process was paused, and the heartbeat response may be waiting unread. Do not
      // close the connection in that case.
      const isLate = now - due > interval / 4;
      if (now - oldest > interval / 2 && !isLate) {
        this.#closeUnresponsive();
        return;
      }
      this.sendHeartbeat();
      this.#scheduleHeartbeat();
    });
  }

  /** Closes an unresponsive connection, so that the client reconnects. */
  #closeUnresponsive(): void {
    this.#channel?.destroy();
    this.#closed('the server does not respond');
  }

  readonly #flush = (): void => {
    const text = this.#out;
    this.#out = '';
    if (text !== '') this.#channel?.write(text);
  };
}
