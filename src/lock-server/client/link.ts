import type { Parts } from '../../util/parts.ts';
import { atLast } from '../../util/soon.ts';
import {
  ENOUGH,
  Lines,
  PROTOCOL,
  type FromClient,
  type FromServer,
  type Question,
} from '../server/messages.ts';
import type { Channel, Endpoint } from '../server/network.ts';
import type { Introduction, Service } from './service.ts';

/** Minimum number of heartbeats that a client sends per TTL. */
const BEATS = 6;
/** Timeout for the server's `welcome`. The `hi` message may have been lost. */
const WELCOME_MS = 3_000;
const FIRST_RETRY_MS = 20;
const MOST_RETRY_MS = 1_000;
/** Timeout for the server to close the connection after `bye`. */
const GOODBYE_MS = 500;

/**
 * The connection of this process to one lock server. It reconnects until {@link end} is called or the server leaves the
 * service.
 */
export class Link {
  readonly endpoint: Endpoint;
  /** How long the server keeps this client's locks after its last message, in ms. */
  ttl = 0;
  /** Why the last connection closed or could not be opened. */
  trouble: string | undefined;
  /** Whether the service's member list contains this server. */
  isMember = true;
  /** The reason that the server sent before it closed the last connection. */
  refusal: string | undefined;
  readonly #service: Service;
  readonly #parts: Parts;
  readonly #introduction: Introduction;
  #channel: Channel | undefined;
  #lines = new Lines();
  #out = '';
  #beat = 0;
  /** Send times of the heartbeats that have no response yet, by heartbeat number. */
  readonly #beats = new Map<number, number>();
  #cancelBeat: () => void = () => undefined;
  #cancelDial: () => void = () => undefined;
  #retry = FIRST_RETRY_MS;
  #questions = 0;
  readonly #unanswered = new Map<number, (answer: unknown) => void>();
  #isOver = false;
  #onClosed: () => void = () => undefined;

  constructor(service: Service, introduction: Introduction, endpoint: Endpoint) {
    this.#service = service;
    this.#parts = service.context.parts;
    this.#introduction = introduction;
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

  /** Sends a message. Messages of the same event loop turn are batched, up to {@link FLUSH_THRESHOLD}. */
  send(message: FromClient): void {
    if (!this.#channel) return;
    if (this.#out === '') atLast(this.#flush);
    this.#out += `${JSON.stringify(message)}\n`;
    if (this.#out.length >= ENOUGH) this.#flush();
  }

  /** Sends a heartbeat. The response lists the partitions whose validity it extends. */
  beat(): void {
    this.#beat += 1;
    this.#beats.set(this.#beat, this.#parts.clock.now());
    this.send(['beat', this.#beat]);
  }

  /** @returns undefined if the connection closes before the response arrives */
  query(question: Question): Promise<unknown> {
    if (!this.isReady) return Promise.resolve(undefined);
    this.#questions += 1;
    const number = this.#questions;
    this.send(['question', number, question]);
    return new Promise((resolve) => this.#unanswered.set(number, resolve));
  }

  /**
   * Sends `bye` and closes the connection. The client must have dropped all its holds before.
   *
   * @returns whether the server received the `bye`
   */
  async end(): Promise<boolean> {
    this.retire();
    const channel = this.#channel;
    if (!channel || !this.isReady) {
      channel?.destroy();
      return !channel;
    }
    this.send(['bye']);
    return new Promise((resolve) => {
      const cancel = this.#parts.clock.schedule(GOODBYE_MS, () => {
        channel.destroy();
        resolve(false);
      });
      this.#onClosed = () => {
        cancel();
        resolve(true);
      };
    });
  }

  /** Keeps the current connection for the last releases, but neither reconnects nor attaches to partitions. */
  retire(): void {
    this.#isOver = true;
    this.#cancelDial();
  }

  #opened(): void {
    this.#cancelBeat = this.#parts.clock.schedule(WELCOME_MS, () => this.#giveUp());
    const { session, uid, secret } = this.#introduction;
    this.send(['hi', PROTOCOL, session, uid, secret, this.#service.nextConnection()]);
  }

  #received(text: string): void {
    for (const line of this.#lines.push(text) ?? []) {
      if (!this.#channel) return;
      this.#take(JSON.parse(line) as FromServer);
    }
  }

  #closed(why: string): void {
    this.#channel = undefined;
    this.trouble = this.refusal ?? why;
    this.#cancelBeat();
    this.#out = '';
    this.#beats.clear();
    for (const answer of this.#unanswered.values()) answer(undefined);
    this.#unanswered.clear();
    this.#onClosed();
    this.#service.broken(this);
    this.ttl = 0;
    if (this.#isOver || !this.isMember) return;
    const delay = this.#retry * (0.5 + this.#parts.random() / 2);
    this.#retry = Math.min(MOST_RETRY_MS, this.#retry * 2);
    this.#cancelDial = this.#parts.clock.schedule(delay, () => this.#dial());
  }

  #dial(): void {
    this.#lines = new Lines();
    this.refusal = undefined;
    const isPresent = (): boolean => this.#channel === channel;
    const channel = this.#service.context.network.dial(this.endpoint, {
      opened: () => {
        if (isPresent()) this.#opened();
      },
      received: (text) => {
        if (isPresent()) this.#received(text);
      },
      closed: (why) => {
        if (isPresent()) this.#closed(why);
      },
    });
    this.#channel = channel;
  }

  #take(message: FromServer): void {
    switch (message[0]) {
      case 'welcome':
        this.ttl = message[1];
        this.trouble = undefined;
        this.#cancelBeat();
        this.#beatLater();
        break;
      case 'refused':
        this.refusal = message[1];
        break;
      case 'owns':
        if (!this.#isOver) this.#service.owns(this, message[1], message[2]);
        break;
      case 'gone':
        this.#service.gone(this, message[1]);
        break;
      case 'beat': {
        const sentAt = this.#beats.get(message[1]);
        this.#beats.delete(message[1]);
        if (sentAt === undefined) break;
        // Reset the backoff only after a heartbeat. Otherwise a client that is rejected right after `welcome` would
        // reconnect in a tight loop.
        this.#retry = FIRST_RETRY_MS;
        for (const [partition, epoch] of message[2]) {
          this.#service.confirmed(this, partition, epoch, sentAt);
        }
        break;
      }
      case 'answer':
        this.#unanswered.get(message[1])?.(message[2]);
        this.#unanswered.delete(message[1]);
        break;
      default:
        this.#service.told(this, message);
    }
  }

  #beatLater(): void {
    const { clock } = this.#parts;
    const every = this.ttl / BEATS;
    const due = clock.now() + every;
    this.#cancelBeat = clock.schedule(every, () => {
      const now = clock.now();
      const [oldest = now] = this.#beats.values();
      // After a pause of this process, the response may have arrived but is read only after this timer has run.
      const isLate = now - due > every / 4;
      if (now - oldest > every / 2 && !isLate) {
        this.#giveUp();
        return;
      }
      this.beat();
      this.#beatLater();
    });
  }

  /** Closes an unresponsive connection, so that the client reconnects. */
  #giveUp(): void {
    this.#channel?.destroy();
    this.#closed('the server does not answer');
  }

  readonly #flush = (): void => {
    const text = this.#out;
    this.#out = '';
    if (text !== '') this.#channel?.write(text);
  };
}
