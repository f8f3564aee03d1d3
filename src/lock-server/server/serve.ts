import { firstAbort } from '../../util/abort.ts';
import { pause } from '../../util/clock.ts';
import { entryOf } from '../../protocol/schedule.ts';
import { SECRET_ANNOTATION } from '../../protocol/lease.ts';
import { isSessionRevoked, isSession } from '../../protocol/session-lease.ts';
import { soon } from '../../util/soon.ts';
import { errorOf } from '../../kube/status-error.ts';
import { isMissing } from '../../kube/outcome.ts';
import type { DeathDetector } from '../../session/death-detector.ts';
import type { Sessions } from '../../session/sessions.ts';
import type { Shards } from '../../primitives/shards/shards.ts';
import type { OwnedShard } from '../../primitives/shards/shard-worker.ts';
import { withIdle } from './recovery-state.ts';
import { Endpoints } from './address.ts';
import { LockServerHost } from './partition-host.ts';
import { MemoryBudget } from './memory-budget.ts';
import { MAX_LOCKS_PER_CLIENT } from './messages.ts';
import { serviceNames } from './service-names.ts';
import type { Endpoint, Listening, Network } from './network.ts';
import { handleQuery } from './queries.ts';
import { secretHash } from './secret.ts';
import { beginTerm, createService, type TermContext } from './partition-term.ts';

/**
 * The clients' TTL as a multiple of the server's TTL. If all servers crash, clients keep their locks for at least 1.9
 * server TTLs, and replacement servers detect the crash after 1.1. The difference is the time for those servers to
 * start, and for clients to notice and reconnect.
 */
const CLIENT_TTL_FACTOR = 3;
/**
 * Partitions are handed over this far apart, and each is served until its turn. A handover takes four requests, which
 * would otherwise queue behind those of all other partitions at the API server.
 */
export const STAGGER_MS = 25;
/**
 * Maximum number of disconnected clients whose sessions are watched. The holds of further clients last until their TTL
 * expires.
 */
const MAX_WATCHED_SESSIONS = 100;

/**
 * A TTL so long that only a revoked session counts as dead. If its session is merely missing or not renewed, a client
 * may rely on its locks for as long as the servers have promised, which is less than this.
 */
const WATCH_TTL_SECONDS = 3_600;

export const LIMITS = {
  ofClient: MAX_LOCKS_PER_CLIENT,
  ofLock: 10_000,
  ofPartition: 50_000,
} as const;

export interface ServeContext extends TermContext {
  readonly sessions: Sessions;
  readonly deaths: DeathDetector;
  readonly shards: Shards;
  readonly network: Network;
  /** Without it, memory is not limited. */
  readonly memory?: MemoryBudget | undefined;
  /** The TTL of this process's session, in milliseconds. */
  readonly ttl: number;
}

/**
 * Runs one server of a service until `signal` aborts, and then hands its partitions over.
 *
 * @param onReady - called when clients can connect
 * @throws LeaseholdError if the API server rejects a request permanently; the network error if the server cannot listen
 */
export async function serve(
  context: ServeContext,
  name: string,
  signal: AbortSignal,
  onReady: (host: LockServerHost, endpoint: Endpoint) => void,
): Promise<void> {
  const { api, deps, sessions, shards, network, memory = new MemoryBudget() } = context;
  const { clock } = deps;
  // Watch our own session: after a forced deletion of its Pod, the server has only two seconds to hand over.
  sessions.watch();
  const names = serviceNames(name);
  const ttl = context.ttl * CLIENT_TTL_FACTOR;
  const host = new LockServerHost({
    clock,
    ttl,
    memory,
    handleQuery,
    limits: { connections: memory.maxConnections, ...LIMITS },
    isAuthentic: async (session, uid, secret) => {
      const read = await api.get(session);
      if (isMissing(read)) return false;
      if (read.kind !== 'done') throw errorOf(read, `read session ${session}`);
      const { metadata } = read.body;
      return (
        isSession(read.body) &&
        !isSessionRevoked(read.body) &&
        metadata.uid === uid &&
        metadata.annotations?.[SECRET_ANNOTATION] === secretHash(secret)
      );
    },
    watchForDeath: sessionWatcher(context, name),
  });
  const servePartition = async (owned: OwnedShard): Promise<void> => {
    const { shard: number, signal: leave } = owned;
    while (!leave.aborted) {
      const term = await beginTerm(context, names.partition(number), ttl, leave);
      if (!term) return;
      const { epoch, awaited, recoverFor } = term;
      const full = new AbortController();
      const isValid = (): boolean => owned.valid;
      const served = { number, epoch, isValid, list: term };
      const { partition, recovered } = host.begin(served, awaited, recoverFor, () => full.abort());
      await firstAbort(leave, full.signal);
      // A handover now would restart the recovery, so wait until recovery is complete, unless this server is shutting
      // down.
      if (owned.valid) await firstAbort(recovered, signal);
      if (owned.valid) await pause(clock, number * STAGGER_MS);
      const named = host.end(partition);
      const clients = partition.clients();
      if (owned.valid) await term.end(clients && withIdle(clients, named));
    }
  };
  let listening: Listening | undefined;
  try {
    listening = await network.listen(host.accept);
    await createService(context, name, ttl, signal);
    const { address, key } = listening;
    onReady(host, listening);
    const endpoints = new Endpoints(name, deps);
    await shards.runAs(servePartition, {
      signal,
      metadata: { address, key },
      hasClients: true,
      takesPart: (member) => endpoints.of(member) !== undefined,
    });
  } finally {
    listening?.close();
    host.close();
  }
}

/**
 * Watches the sessions of disconnected clients. Once a session is revoked, its client no longer relies on its holds.
 */
function sessionWatcher({ api, deaths }: ServeContext, name: string) {
  let watched = 0;
  return (session: string, uid: string | undefined, onDead: () => void): (() => void) => {
    if (watched >= MAX_WATCHED_SESSIONS) return () => undefined;
    watched += 1;
    const cleanups: (() => void)[] = [];
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      watched -= 1;
      for (const one of cleanups) one();
    };
    const follow = (sessionUid: string): void => {
      if (isOver) return;
      const entry = entryOf({ id: '', session, sessionUid, ttl: WATCH_TTL_SECONDS });
      const check = (): void => {
        if (isOver || !deaths.isDead(entry)) return;
        end();
        onDead();
      };
      cleanups.push(deaths.subscribe(check), deaths.follow(entry, name, 0));
      soon(check);
    };
    if (uid !== undefined) follow(uid);
    else {
      void api.get(session).then((read) => {
        if (read.kind !== 'done' || !isSession(read.body)) return;
        follow(read.body.metadata.uid ?? '');
      });
    }
    return end;
  };
}
