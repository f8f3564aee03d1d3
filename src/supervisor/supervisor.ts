import { LeaseholdError, textOf } from '../util/errors.ts';
import { leaseApi } from '../kube/lease/lease-api.ts';
import { openCluster, type Cluster } from '../kube/cluster.ts';
import type { AnnouncedProcess } from '../client/announcement.ts';
import type { Workshop } from '../kube/lease/compare-and-swap.ts';
import { Announcements, isChild, type Announced, type LastTerm } from './announcements.ts';
import { giveUpTerm, reclaim, type DeadSession } from './reclaim.ts';
import type { AnnouncedTerm } from '../kube/lease/announcer.ts';
import type { Clock } from '../util/clock.ts';
import { formatEntry } from '../protocol/entry.ts';
import { microTime, ROLE_LABEL, type Lease } from '../protocol/lease.ts';
import { HOLDER_PREFIX, QUEUE_PREFIX } from '../protocol/record.ts';
import { lockSpec } from '../protocol/settle.ts';
import { readAnswer } from '../kube/transport/response.ts';
import { sealed, unsealed } from '../client/sealed-lease.ts';
import type { Outcome } from '../kube/outcome.ts';
import type { KubeRequest, Requests } from '../kube/transport/transport.ts';

/** After the ttl others have the locks without this. The container must be able to start again, however long that is. */
const LONGEST_RECLAIM_MS = 60_000;
/** As long as a leader's lease by default. */
const TERM_MS = 15_000;
const LONGEST_END_MS = 5_000;
/** Short enough to try again on a new connection if the current one is dead. */
const REQUEST_DEADLINE_MS = 2_000;

const REMEDY =
  "make the application the direct child: name it as 'leasehold run -- node app.js', not by npm, or use 'exec node app.js' in a script";

/** What the supervisor has done for a process that has ended. */
interface Done {
  readonly sessions: number;
  readonly locks: number;
  readonly passedOn: number;
  readonly terms: number;
}

const NOTHING: Done = { sessions: 0, locks: 0, passedOn: 0, terms: 0 };

/**
 * The part of `leasehold run` that releases the locks of its command if that dies. Until then it sends two requests, when
 * the command first connects, and has no timers.
 */
export class Supervisor {
  readonly #announcements: Announcements | undefined;
  readonly #say: (message: string) => void;
  readonly #longestEndMs: number;
  readonly #clusters = new Map<string, Promise<Cluster>>();
  #child: number | undefined;
  #hasToldOfOther = false;

  /** @param longestEndMs - whoever has asked the command to end waits no longer than this for its locks */
  constructor(say: (message: string) => void, longestEndMs = LONGEST_END_MS) {
    this.#say = say;
    this.#longestEndMs = longestEndMs;
    this.#announcements = Announcements.open();
    if (!this.#announcements) {
      say(
        'neither /dev/shm nor the directory for temporary files can be written to, so the locks of the command wait for their ttl if it dies; mount an emptyDir at /tmp',
      );
    }
  }

  /** Environment variables for the command. */
  get variables(): Readonly<Record<string, string>> {
    return this.#announcements?.variables ?? {};
  }

  started(child: number): void {
    this.#child = child;
    this.#announcements?.onFirst((first) => {
      if (isChild(first, child)) void this.#warmUp(first);
      else this.#tellOfOther(first.pid);
    });
  }

  /**
   * Call it when the command has ended. Resolves when its locks are released, or after a time limit. Never rejects.
   *
   * @param asked - aborts when somebody has asked the command to end
   */
  async ended(asked: AbortSignal): Promise<void> {
    if (!this.#announcements) return;
    try {
      await this.#reclaim(this.#announcements.read(), asked);
    } catch (error) {
      this.#say(`the locks of the command wait for their ttl: ${textOf(error)}`);
    } finally {
      this.#announcements.close();
    }
  }

  async #reclaim(announced: readonly Announced[], asked: AbortSignal): Promise<void> {
    const left = announced.filter(({ sessions, terms }) => sessions.length + terms.length > 0);
    const child = this.#child;
    const own = left.filter((one) => child !== undefined && isChild(one.process, child));
    const other = left.find((one) => !own.includes(one));
    if (other) this.#tellOfOther(other.process.pid);
    if (own.length === 0) return;
    const startedAt = performance.now();
    const results = await this.#inTime(own, asked);
    const took = (performance.now() - startedAt).toFixed(0);
    const done = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const sum = (count: (one: Done) => number): string =>
      String(done.reduce((total, one) => total + count(one), 0));
    if (done.some(({ sessions, terms }) => sessions + terms > 0)) {
      this.#say(
        `the command died without closing its client: revoked ${sum((one) => one.sessions)} session(s), settled ${sum((one) => one.locks)} lock(s), ${sum((one) => one.passedOn)} of them passed on, gave up ${sum((one) => one.terms)} leadership(s), in ${took} ms`,
      );
    }
    const failed = results.find((one) => one.status === 'rejected');
    if (failed) throw failed.reason as Error;
  }

  async #inTime(
    own: readonly Announced[],
    asked: AbortSignal,
  ): Promise<PromiseSettledResult<Done>[]> {
    const giveUp = new AbortController();
    const late = Promise.withResolvers<never>();
    const startedAt = performance.now();
    const end = (): void => {
      giveUp.abort();
      const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
      late.reject(new Error(`the API server has not answered everything in ${seconds} s`));
    };
    const longest = longestOf(own);
    const timers = [setTimeout(end, longest)];
    const hurry = (): void => {
      timers.push(setTimeout(end, this.#longestEndMs - (performance.now() - startedAt)));
    };
    const tell = (): void => {
      this.#say(
        `the API server does not answer; trying for up to ${String(longest / 1_000)} s to pass the locks of the command on, or until SIGTERM`,
      );
    };
    if (asked.aborted) hurry();
    else if (longest > LONGEST_END_MS) timers.push(setTimeout(tell, LONGEST_END_MS));
    asked.addEventListener('abort', hurry, { once: true });
    try {
      const reclaiming = own.flatMap(({ process, sessions, terms }) => [
        ...sessions.map((session) => this.#reclaimSession(process, session, giveUp.signal)),
        ...terms.map((term) => this.#giveUpTerm(process, term, giveUp.signal)),
      ]);
      return await Promise.race([Promise.allSettled(reclaiming), late.promise]);
    } finally {
      for (const timer of timers) clearTimeout(timer);
      asked.removeEventListener('abort', hurry);
    }
  }

  async #reclaimSession(
    process: AnnouncedProcess,
    session: DeadSession,
    signal: AbortSignal,
  ): Promise<Done> {
    const workshop = await this.#workshopOf(process);
    // After the TTL, waiters have done it.
    const useful = AbortSignal.any([signal, AbortSignal.timeout(session.ttl * 1_000)]);
    return { ...NOTHING, sessions: 1, ...(await reclaim(workshop, session, useful)) };
  }

  async #giveUpTerm(process: AnnouncedProcess, term: LastTerm, signal: AbortSignal): Promise<Done> {
    const isGivenUp = await giveUpTerm(await this.#workshopOf(process), term, signal);
    return { ...NOTHING, terms: isGivenUp ? 1 : 0 };
  }

  async #workshopOf(process: AnnouncedProcess): Promise<Workshop> {
    const { access, transport, clock } = await this.#clusterOf(process);
    // A `KubeConfig` object has the address without its final slash.
    if (access.server.replace(/\/$/, '') !== process.server.replace(/\/$/, '')) {
      throw new LeaseholdError(
        'CONFIGURATION',
        `it used the API server ${process.server}, but leasehold run finds ${access.server}; give both the same kubeconfig`,
      );
    }
    const api = leaseApi(transport, process.namespace, REQUEST_DEADLINE_MS);
    return { api, clock, patience: LONGEST_RECLAIM_MS };
  }

  /** Loads, compiles and connects in advance, so that the release of locks is fast. */
  async #warmUp(process: AnnouncedProcess): Promise<void> {
    try {
      const { transport, clock } = await this.#clusterOf(process);
      const version = { method: 'GET', path: '/version', deadline: REQUEST_DEADLINE_MS } as const;
      await Promise.all([
        transport.request(version),
        transport.request({ ...version, lane: 'heartbeats' }),
      ]);
      await rehearse(clock);
    } catch {
      // If the error lasts, it is reported when the command dies.
    }
  }

  #clusterOf(process: AnnouncedProcess): Promise<Cluster> {
    const { kubeconfig, context, cluster, user, as, asGroup, asUid } = process;
    const choice = { kubeconfig, context, cluster, user, as, asGroup, asUid };
    const key = JSON.stringify(choice);
    let opened = this.#clusters.get(key);
    if (!opened) {
      opened = openCluster(choice);
      this.#clusters.set(key, opened);
      // Read the kubeconfig again next time, as it may have been corrected.
      opened.catch(() => this.#clusters.delete(key));
    }
    return opened;
  }

  #tellOfOther(pid: number): void {
    if (this.#hasToldOfOther) return;
    this.#hasToldOfOther = true;
    this.#say(
      `process ${String(pid)} uses leasehold and is not the command itself, so nobody is told when it dies and its locks then wait for their ttl; ${REMEDY}`,
    );
  }
}

/** For how long it is of use to try: milliseconds. */
function longestOf(own: readonly Announced[]): number {
  const times = own.flatMap(({ sessions, terms }) => [
    ...sessions.map(({ ttl }) => ttl * 1_000),
    ...terms.map(() => TERM_MS),
  ]);
  return Math.min(LONGEST_RECLAIM_MS, Math.max(...times));
}

const LOCK = 'lock';
const SESSION: DeadSession = {
  name: 'dead',
  uid: 'uid-of-dead',
  ttl: 15,
  attempts: [],
};

/**
 * Settles a lock and releases an election that exist only in memory, so that V8 has compiled the code before it is
 * needed. The first run takes ten times as long. Sends nothing.
 *
 * @returns whether both succeeded
 */
export async function rehearse(clock: Clock): Promise<boolean> {
  const now = microTime(clock.wall());
  const term: AnnouncedTerm = { election: 'election', identity: SESSION.name, acquireTime: now };
  const leases = [lockOf(now), leaderOf(term), sessionOf(now)];
  const workshop: Workshop = { api: leaseApi(memoryOf(leases), 'rehearsal', 1_000), clock };
  const { signal } = new AbortController();
  const attempt = { id: '0-1', lock: LOCK };
  let passedOn = 0;
  for (const seen of [undefined, unsealed(sealed(lockOf(now)))]) {
    const session = { ...SESSION, attempts: [{ ...attempt, seen }] };
    passedOn += (await reclaim(workshop, session, signal)).passedOn;
  }
  return (await giveUpTerm(workshop, term, signal)) && passedOn === 2;
}

/** Answers every request with one of the given Leases. */
function memoryOf(leases: readonly Lease[]): Requests {
  return {
    request: <T>({ path, body }: KubeRequest): Promise<Outcome<T>> => {
      const lease = leases.find(({ metadata }) => path.endsWith(`/${metadata.name}`));
      JSON.stringify(body);
      return Promise.resolve(readAnswer<T>(200, {}, Buffer.from(JSON.stringify(lease))));
    },
    openWatch: () => Promise.reject(new TypeError('a rehearsal watches nothing')),
    close: () => undefined,
  };
}

function lockOf(now: string): Lease {
  const entryOf = (session: string): Parameters<typeof formatEntry>[0] => ({
    session,
    sessionUid: `uid-of-${session}`,
    ttl: SESSION.ttl,
    mode: 'exclusive',
    since: now,
  });
  return {
    metadata: {
      name: LOCK,
      uid: 'uid-of-lock',
      resourceVersion: '1',
      labels: { [ROLE_LABEL]: 'lock' },
      annotations: {
        [`${HOLDER_PREFIX}0-1`]: formatEntry(entryOf(SESSION.name)),
        [`${QUEUE_PREFIX}1-1`]: formatEntry({ ...entryOf('next'), seen: 1n }),
        [`${QUEUE_PREFIX}2-1`]: formatEntry({ ...entryOf('last'), seen: 1n }),
      },
    },
    spec: lockSpec(SESSION.name, now),
  };
}

function leaderOf({ election, identity, acquireTime }: AnnouncedTerm): Lease {
  return {
    metadata: { name: election, uid: 'uid-of-election', resourceVersion: '1' },
    spec: { holderIdentity: identity, acquireTime, renewTime: acquireTime, leaseTransitions: 1 },
  };
}

function sessionOf(now: string): Lease {
  return {
    metadata: { name: SESSION.name, uid: SESSION.uid, resourceVersion: '1' },
    spec: { holderIdentity: '', renewTime: now },
  };
}
