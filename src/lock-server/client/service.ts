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

/** How long a closing client waits for its last responses. */
const CLOSE_MS = 1_000;
/** How long admin commands wait for a server. The shorter timeout below applies if all connections have failed. */
const REACH_MS = 4_000;
const HOPELESS_MS = 1_500;
/** The first connection may take longer, for example if it is tunneled through the API server. */
const FIRST_REACH_MS = 12_000;
const LOOK_MS = 20;
/** Leaves room in the line for the query's id. */
const MOST_QUESTION = MOST_LINE - 100;

/** In seconds. */
const SESSION_TTL = 900;

/**
 * Returns session options with a long TTL. Servers track a client's liveness by heartbeats on its connections, and use
 * its session only for authentication and as proof of death. So 10,000 clients need not send the API server thousands
 * of renewals per second.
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

/** The credentials with which this process authenticates to lock servers. */
export interface Introduction {
  readonly session: string;
  readonly uid: string;
  readonly secret: string;
}

/** A session uses one secret for all services, because its Lease stores only one hash. */
const secrets = new WeakMap<Session, string>();

/**
 * Publishes the hash of the session's secret. Resolves when servers can verify the secret, or when the session is lost.
 */
async function introduce(session: Session): Promise<Introduction> {
  let secret = secrets.get(session);
  if (secret === undefined) {
    secret = builtins.crypto.randomBytes(24).toString('base64url');
    secrets.set(session, secret);
  }
  await session.publish(SECRET_ANNOTATION, secretHash(secret));
  return { session: session.name, uid: session.uid, secret };
}

/** The servers and partitions of a service that this process can reach. */
export interface Reach {
  /** All known servers, each with an error message if it is unreachable. */
  readonly servers: readonly {
    readonly address: string;
    readonly trouble: string | undefined;
  }[];
  /** The partitions that have a reachable owner. */
  readonly partitions: readonly number[];
}

/** The client of one lock service. It connects to all servers of the service on first use. */
export class Service {
  readonly name: string;
  readonly context: ServiceContext;
  readonly silence: Silence;
  readonly #seats: readonly Seat[];
  /** Keyed by the server's address and certificate hash. */
  readonly #links = new Map<string, Link>();
  readonly #endpoints: Endpoints;
  /** Once set, new lock requests are rejected. */
  #isClosed = false;
  /** Aborted once all holds are released; closes the connections. */
  readonly #closing = new AbortController();
  /** Pending goodbyes of ended sessions. They run concurrently with the next session. */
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

  /** When the validity of the current session ends; -Infinity if there is no session. */
  get sessionValidUntil(): number {
    return this.#session?.signal.aborted === false ? this.#session.validUntil : -Infinity;
  }

  get suffix(): string {
    return this.#session?.suffix ?? '';
  }

  /**
   * Since when a caller has been waiting for a lock that has no reachable server; undefined if no such caller exists.
   */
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
   * Starts connecting, unless that has already started.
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
          'this process has not yet read the list of servers from the API server')
        : links.length === 0
          ? 'no server of this name runs in the namespace: check its Pods, or see docs/lock-server.md#install'
          : trouble !== undefined
            ? `${endpoint?.address ?? ''} cannot be used: ${trouble}`
            : this.#seats.every(({ link }) => link)
              ? 'its servers hang, or the timeout was too short'
              : 'its servers are taking over from others';
    return new LeaseholdError(
      'SERVER_UNREACHABLE',
      `lock server ${this.name} does not answer: ${why}`,
    );
  }

  /**
   * Connects, and waits until every partition (or only that of `lock`) has a reachable owner. The timeout is shorter if
   * all connections have failed, and longer while a first connection is being opened.
   */
  async reach(lock?: string): Promise<Reach> {
    this.use();
    const { clock } = this.context.parts;
    const since = clock.now();
    let knownSince = since;
    const seats = lock === undefined ? this.#seats : [this.seatOf(lock)];
    const isClear = (): boolean => {
      if (seats.every(({ link }) => link)) return true;
      // Time spent waiting for the API server does not count toward the timeout for the lock servers.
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
   * Sends a query to the owner of a partition, given by its number or by the name of a lock.
   *
   * @throws LeaseholdError `SERVER_UNREACHABLE`; `INVALID_ARGUMENT` if the query is too long; `SERVER_LIMIT` if the
   *   server closed the connection because of the query
   */
  async query<Q extends Question>(question: Q, where: string | number): Promise<Told[Q['what']]> {
    this.use();
    const { length } = JSON.stringify(question);
    if (length > MOST_QUESTION) {
      throw invalid(
        `lock servers accept queries of at most ${String(MOST_QUESTION)} characters: this one has ${String(length)}, including its lock name and reason`,
      );
    }
    const { clock } = this.context.parts;
    const until = clock.now() + REACH_MS;
    const number = typeof where === 'number' ? where : partitionOf(where);
    for (;;) {
      // Retry if the connection closes (undefined) or the server no longer owns the partition (null).
      const link = this.#seats[number]?.link;
      const answer = await link?.query(question);
      if (answer !== undefined && answer !== null) return answer as Told[Q['what']];
      if (answer === undefined && link?.refusal !== undefined) {
        // Do not retry: the server would reject the same query and close the connection each time.
        throw new LeaseholdError('SERVER_LIMIT', `lock server ${this.name}: ${link.refusal}`);
      }
      if (clock.now() >= until) throw this.unreachable();
      await pause(clock, LOOK_MS, this.#closing.signal);
      if (this.#closing.signal.aborted) throw closed();
    }
  }

  /** Returns the next connection number. Each connection of a client has a higher number than the one before. */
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

  /** Called when a connection has closed. The outcome of its pending requests is unknown. */
  broken(link: Link): void {
    for (const seat of this.#seats) seat.detach(link);
    if (!link.isMember) this.#drop(link);
  }

  /** Rejects all waiters, and releases each hold when the work under it has ended. */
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

  /**
   * The main loop: connects with the current session, and starts over with a new one when that is lost, until the
   * client closes.
   */
  async #run(): Promise<void> {
    const { sessions, group } = this.context;
    const closing = this.#closing.signal;
    const members = membersOf(this.name);
    while (!isAborted(closing)) {
      let session;
      try {
        session = await unlessAborted(sessions.current(), closing);
      } catch (error) {
        // The next lock request restarts this loop.
        this.#running = undefined;
        for (const seat of this.#seats) seat.refuseWaits(error);
        return;
      }
      if (!session) continue;
      // Register an attempt that no Lease contains. A supervisor that revokes the session then cannot find the attempt,
      // and so keeps the revoked session for the servers to see instead of deleting it.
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
      // Keep an open connection to a server that has left the group: it may own partitions until others take them over.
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

  /** Sends `bye` when the session is lost or the client closes, so that the servers need not wait for the TTL. */
  async #leave(session: Session, attempt: Attempt): Promise<void> {
    const why = session.signal.aborted ? session.loss : 'the client was closed';
    const links = [...this.#links.values()];
    this.#links.clear();
    for (const link of links) link.retire();
    const isClean = this.#seats.every(({ isEmpty }) => isEmpty);
    const gracePeriods = this.#seats.map((seat) => seat.endSession(why, session.isRevoked));
    this.#session = undefined;
    // Wait for the grace periods first, because `bye` frees all locks of the session.
    await Promise.all(gracePeriods);
    const heard = await Promise.all(links.map((link) => link.end()));
    // If the client never requested a lock, no server can have a hold for it.
    if (this.#wants === 0 || (isClean && !heard.includes(false))) attempt.gone();
    else attempt.disown('a lock server may still have holds of this session');
  }
}
