import { NO_LEASE } from '../../kube/lease/announcer.ts';
import { firstAbort, isAborted, unlessAborted } from '../../util/abort.ts';
import { inBackground, pause } from '../../util/clock.ts';
import { closed, LeaseholdError, invalid } from '../../util/errors.ts';
import { builtins } from '../../util/builtins.ts';
import { SECRET_ANNOTATION } from '../../protocol/lease.ts';
import { secretHash } from '../server/secret.ts';
import type { Parts } from '../../util/parts.ts';
import type { StatusReader } from '../../protocol/status.ts';
import type { Works } from '../../util/works.ts';
import type { Group } from '../../primitives/group/group.ts';
import type { Attempt, Session } from '../../session/session.ts';
import type { SessionOptions, Sessions } from '../../session/sessions.ts';
import { Endpoints } from '../server/address.ts';
import {
  MOST_LINE,
  PARTITIONS,
  partitionOf,
  type FromPartition,
  type Question,
} from '../server/messages.ts';
import type { Told } from '../server/questions.ts';
import { membersOf } from '../server/service-names.ts';
import type { Endpoint, Network } from '../server/network.ts';
import { Link } from './link.ts';
import { Seat } from './seat.ts';
import { Silence } from './silence.ts';

/** A client that closes waits no longer for its last answers. */
const CLOSE_MS = 1_000;
/** People wait no longer for a server, or not even so long if none of them can be reached. */
const REACH_MS = 4_000;
const HOPELESS_MS = 1_500;
/** A first connection may take longer, as through the API server. */
const FIRST_REACH_MS = 12_000;
const LOOK_MS = 20;
/** The rest of the line is for the number of the question. */
const MOST_QUESTION = MOST_LINE - 100;

/** Seconds. */
const SESSION_TTL = 900;

/**
 * The session of a client only proves who it is, and that it is dead: servers count it by its connections. So ten thousand
 * clients need not cost the API server thousands of renewals a second.
 */
export function seldomRenewed(options: SessionOptions): SessionOptions {
  return { ...options, ttl: Math.max(options.ttl, SESSION_TTL), isWatched: true };
}

export interface ServiceContext {
  readonly parts: Parts;
  readonly works: Works;
  readonly status: StatusReader;
  readonly sessions: Sessions;
  readonly group: (name: string) => Group;
  readonly network: Network;
}

/** Who this process is, for lock servers. */
export interface Introduction {
  readonly session: string;
  readonly uid: string;
  readonly secret: string;
}

/** A session has one secret for all services, as its Lease has the hash of one. */
const secrets = new WeakMap<Session, string>();

/** Resolves when servers can check it, or when the session is lost. */
async function introduce(session: Session): Promise<Introduction> {
  let secret = secrets.get(session);
  if (secret === undefined) {
    secret = builtins.crypto.randomBytes(24).toString('base64url');
    secrets.set(session, secret);
  }
  await session.publish(SECRET_ANNOTATION, secretHash(secret));
  return { session: session.name, uid: session.uid, secret };
}

/** What this process reaches of a service. */
export interface Reach {
  /** With the reason if one cannot be used. */
  readonly servers: readonly {
    readonly address: string;
    readonly trouble: string | undefined;
  }[];
  /** Those that a server answers for. */
  readonly partitions: readonly number[];
}

/** This process as a client of the servers of one name. It connects to all of them when it is first used. */
export class Service {
  readonly name: string;
  readonly context: ServiceContext;
  readonly silence: Silence;
  readonly #seats: readonly Seat[];
  /** By address and key. */
  readonly #links = new Map<string, Link>();
  readonly #endpoints: Endpoints;
  /** Nobody may ask for more. */
  #isClosed = false;
  /** Everybody has what can be had: the connections end. */
  readonly #closing = new AbortController();
  /** The goodbyes of ended sessions. They run beside the next session. */
  readonly #goodbyes = new Set<Promise<void>>();
  #session: Session | undefined;
  #servers: Group | undefined;
  #running: Promise<void> | undefined;
  #connections = 0;
  #wants = 0;

  constructor(name: string, context: ServiceContext) {
    this.name = name;
    this.context = context;
    this.#endpoints = new Endpoints(name, context.parts);
    this.silence = new Silence(this);
    this.#seats = Array.from({ length: PARTITIONS }, (_, number) => new Seat(this, number));
  }

  /** Until when the present session counts; -Infinity without one. */
  get sessionValidUntil(): number {
    return this.#session?.signal.aborted === false ? this.#session.validUntil : -Infinity;
  }

  get suffix(): string {
    return this.#session?.suffix ?? '';
  }

  /** Since when somebody waits for a lock for which no server answers; undefined if nobody does. */
  get unansweredSince(): number | undefined {
    const waits = this.#seats.flatMap(({ unansweredSince }) => unansweredSince ?? []);
    return waits.length === 0 ? undefined : Math.min(...waits);
  }

  seatOf(lock: string): Seat {
    const seat = this.#seats[partitionOf(lock)];
    if (!seat) throw new Error('there is no such partition');
    return seat;
  }

  /**
   * Connects if that is not under way.
   *
   * @throws LeaseholdError `CLOSED`
   */
  use(): void {
    if (this.#isClosed) throw closed();
    this.#running ??= inBackground(this.context.parts.clock, () => this.#run());
  }

  troubleOf(lock: string): LeaseholdError | undefined {
    return this.seatOf(lock).hasAnswered(lock) ? undefined : this.unreachable();
  }

  unreachable(): LeaseholdError {
    const links = [...this.#links.values()];
    const { trouble, endpoint } = links.find((link) => link.trouble !== undefined) ?? {};
    const why =
      this.#servers?.known === undefined
        ? (this.#servers?.refusal?.message ??
          'this process has not yet found out at the API server which servers there are')
        : links.length === 0
          ? 'no server of this name runs in the namespace: see why its Pods do not, or docs/lock-server.md#install'
          : trouble !== undefined
            ? `${endpoint?.address ?? ''} cannot be used: ${trouble}`
            : this.#seats.every(({ link }) => link)
              ? 'its servers hang, or had too little time'
              : 'its servers are taking over from others';
    return new LeaseholdError(
      'SERVER_UNREACHABLE',
      `lock server ${this.name} does not answer: ${why}`,
    );
  }

  /**
   * Connects, and waits until each partition, or that of this lock, has a server. Waits no longer if none of the servers can
   * be reached, and longer while a first connection is being made.
   */
  async reach(lock?: string): Promise<Reach> {
    this.use();
    const { clock } = this.context.parts;
    const since = clock.now();
    let knownSince = since;
    const seats = lock === undefined ? this.#seats : [this.seatOf(lock)];
    const isClear = (): boolean => {
      if (seats.every(({ link }) => link)) return true;
      // The time that the API server needs is not that of the lock servers.
      if (this.#running && !this.#servers?.known && !this.#servers?.refusal) {
        knownSince = clock.now();
        return knownSince - since >= FIRST_REACH_MS;
      }
      const links = [...this.#links.values()];
      const isHopeless =
        links.length > 0 && links.every(({ isReady, trouble }) => !isReady && trouble);
      const isFirst = links.some(({ isReady, trouble }) => !isReady && trouble === undefined);
      const most = isHopeless ? HOPELESS_MS : isFirst ? FIRST_REACH_MS : REACH_MS;
      return clock.now() - knownSince >= most;
    };
    while (!isClear()) {
      await pause(clock, LOOK_MS, this.#closing.signal);
      if (this.#closing.signal.aborted) throw closed();
    }
    return {
      servers: [...this.#links.values()].map(({ endpoint, isReady, trouble }) => ({
        address: endpoint.address,
        trouble: isReady ? undefined : (trouble ?? 'no answer'),
      })),
      partitions: this.#seats.flatMap(({ link, number }) => (link ? [number] : [])),
    };
  }

  /**
   * Asks the server that has this lock, or the partition with this number.
   *
   * @throws LeaseholdError `SERVER_UNREACHABLE`; `INVALID_ARGUMENT` if it is too long; `SERVER_LIMIT` if the server has
   * ended the connection for it
   */
  async query<Q extends Question>(question: Q, where: string | number): Promise<Told[Q['what']]> {
    this.use();
    const { length } = JSON.stringify(question);
    if (length > MOST_QUESTION) {
      throw invalid(
        `lock servers read questions of at most ${String(MOST_QUESTION)} characters: this one has ${String(length)}, with its names and reasons`,
      );
    }
    const { clock } = this.context.parts;
    const until = clock.now() + REACH_MS;
    const number = typeof where === 'number' ? where : partitionOf(where);
    for (;;) {
      // Neither if the connection ends, nor if the server has given the partition up.
      const link = this.#seats[number]?.link;
      const answer = await link?.query(question);
      if (answer !== undefined && answer !== null) return answer as Told[Q['what']];
      if (answer === undefined && link?.refusal !== undefined) {
        // It would refuse the same question again, and end the connection each time.
        throw new LeaseholdError('SERVER_LIMIT', `lock server ${this.name}: ${link.refusal}`);
      }
      if (clock.now() >= until) throw this.unreachable();
      await pause(clock, LOOK_MS, this.#closing.signal);
      if (this.#closing.signal.aborted) throw closed();
    }
  }

  /** Numbers the connections of this client upwards. */
  nextConnection(): number {
    return (this.#connections += 1);
  }

  nextWant(): number {
    return (this.#wants += 1);
  }

  owns(link: Link, partition: number, epoch: number): void {
    this.#seats[partition]?.attach(link, epoch);
    if (this.#seats.every((seat) => seat.link)) this.silence.over();
  }

  gone(link: Link, partition: number): void {
    this.#seats[partition]?.detach(link);
  }

  told(link: Link, message: FromPartition): void {
    const seat = this.#seats[message[1]];
    if (seat?.link === link) seat.told(message);
  }

  confirmed(link: Link, partition: number, epoch: number, sentAt: number): void {
    const seat = this.#seats[partition];
    if (seat?.link === link) seat.confirmed(sentAt, epoch);
  }

  /** The connection has ended: what was not answered is unknown. */
  broken(link: Link): void {
    for (const seat of this.#seats) seat.detach(link);
    if (!link.isMember) this.#drop(link);
  }

  /** Refuses those who wait, and releases what is held when the work under it has ended. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const { clock } = this.context.parts;
    await Promise.all(this.#seats.map((seat) => seat.close(closed())));
    const until = clock.now() + CLOSE_MS;
    while (this.#seats.some(({ isEmpty }) => !isEmpty) && clock.now() < until) {
      await pause(clock, LOOK_MS);
    }
    this.#closing.abort();
    await this.#running;
    await Promise.all(this.#goodbyes);
    for (const seat of this.#seats) seat.stop();
    this.silence.stop();
  }

  /** Has one session after the other, as long as the client is open. */
  async #run(): Promise<void> {
    const { sessions, group } = this.context;
    const closing = this.#closing.signal;
    const members = membersOf(this.name);
    while (!isAborted(closing)) {
      let session;
      try {
        session = await unlessAborted(sessions.current(), closing);
      } catch (error) {
        // Whoever asks again begins anew.
        this.#running = undefined;
        for (const seat of this.#seats) seat.refuseWaits(error);
        return;
      }
      if (!session) continue;
      // A supervisor that blanks the session leaves it for the servers to see, as it finds this attempt in no lock.
      const attempt = session.newAttempt(NO_LEASE);
      const introduction = await unlessAborted(introduce(session), closing);
      if (!introduction || !session.valid) {
        attempt.gone();
        continue;
      }
      this.#session = session;
      const servers = group(members);
      this.#servers = servers;
      const meet = (): void => this.#meet(servers, introduction);
      const unfollow = servers.follow(meet);
      meet();
      await firstAbort(session.signal, closing);
      unfollow();
      const goodbye = this.#leave(session, attempt).finally(() => this.#goodbyes.delete(goodbye));
      this.#goodbyes.add(goodbye);
    }
  }

  #meet(servers: Group, introduction: Introduction): void {
    const endpoints = new Map<string, Endpoint>();
    for (const member of servers.known ?? []) {
      const endpoint = this.#endpoints.of(member);
      if (endpoint) endpoints.set(`${endpoint.address} ${endpoint.key}`, endpoint);
    }
    for (const [id, link] of this.#links) {
      // One that leaves may still own partitions, until others have taken them over.
      link.isMember = endpoints.has(id);
      if (!link.isMember && !link.isConnected) this.#drop(link);
    }
    for (const [id, endpoint] of endpoints) {
      if (!this.#links.has(id)) this.#links.set(id, new Link(this, introduction, endpoint));
    }
  }

  #drop(link: Link): void {
    const { address, key } = link.endpoint;
    const id = `${address} ${key}`;
    if (this.#links.get(id) === link) this.#links.delete(id);
    void link.end();
  }

  /** The session is lost, or the client closes: the servers need not wait for the ttl. */
  async #leave(session: Session, attempt: Attempt): Promise<void> {
    const why = session.signal.aborted ? session.loss : 'the client was closed';
    const links = [...this.#links.values()];
    this.#links.clear();
    for (const link of links) link.retire();
    const isClean = this.#seats.every(({ isEmpty }) => isEmpty);
    const gracePeriods = this.#seats.map((seat) => seat.endSession(why, session.isRevoked));
    this.#session = undefined;
    // The goodbye frees all locks of the session.
    await Promise.all(gracePeriods);
    const heard = await Promise.all(links.map((link) => link.end()));
    // Who has never asked for a lock cannot be counted for one.
    if (this.#wants === 0 || (isClean && !heard.includes(false))) attempt.gone();
    else attempt.disown('a lock server may still count what it held');
  }
}
