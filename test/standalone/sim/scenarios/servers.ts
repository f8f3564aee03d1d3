import { isLeaseholdError } from '../../../../src/util/errors.ts';
import { abandonedAttempts } from '../../../../src/protocol/session-lease.ts';
import type { LockServerHost } from '../../../../src/lock-server/server/partition-host.ts';
import { fenceOf } from '../../../../src/lock-server/server/queries.ts';
import { FaultFreeChecker } from '../fault-free-checker.ts';
import { CONNECTIONS } from '../faults/connections.ts';
import { MACHINES } from '../faults/machines.ts';
import type { FaultKind } from '../faults/fault-kind.ts';
import { MANUAL_EDITS } from '../faults/manual-actions.ts';
import { PARTIAL_OUTAGES, SERVERS } from '../faults/servers.ts';
import { withFaults, type FaultOptions } from '../faults/fault-injector.ts';
import { Violation } from '../invariants/violation.ts';
import { ProcessSpawner, rollOut } from '../life/process-spawner.ts';
import { SERVICE, clientWorkload, workOnServer } from '../life/server-client.ts';
import { sleep } from '../life/work.ts';
import type { Scenario } from '../scenario.ts';
import { Dice } from '../world/dice.ts';
import type { VirtualProcess } from '../world/process.ts';
import type { World } from '../world/world.ts';
import { shutDownAndCheck, within } from './ending.ts';

const LOCKS = ['order-1', 'order-2'];
const SEMAPHORES = ['slots'];
const CLIENTS = 4;
/** The clients' session TTLs in seconds, both shorter and longer than the servers' TTL. */
const CLIENT_TTLS = [3, 8, 15, 30];
const ROUNDS = [
  { trouble: 30_000, calm: 10_000 },
  { trouble: 20_000, calm: 40_000 },
];
/**
 * The sets of faults from which each seed picks one. Only one set includes API server faults, because few locks are
 * granted while the API servers fail.
 */
const FAULT_SETS = [
  { faults: { ...MACHINES, ...CONNECTIONS }, requests: [] },
  { faults: { ...MACHINES, ...CONNECTIONS, ...MANUAL_EDITS }, requests: [] },
  {
    faults: { ...MACHINES, ...SERVERS, ...MANUAL_EDITS, ...PARTIAL_OUTAGES, ...CONNECTIONS },
  },
];
/**
 * How long a lock with a waiter may have no holder after the faults stop. The worst case has three steps: a dead
 * server's session expires, the server that takes over waits for dead clients, and a dead holder expires.
 */
const MAX_IDLE_MS = 60_000;
/**
 * The time after which a force-released lock is checked normally again. By then the holder has noticed the release, or
 * the server has crashed and the holder has recovered the lock.
 */
const MAX_UNAWARE_MS = 40_000;
/**
 * Time for the effects of faults to end. By then all TTLs that servers gave to clients have passed, and processes have
 * noticed if their session was revoked.
 */
const SETTLED_MS = 20_000;
/** The grace period that the kubelet gives a container whose Pod was force-deleted. */
const MIN_GRACE_MS = 2_000;
/** The maximum delay until the kubelet and the garbage collector react to a forced deletion. */
const MAX_REACTION_MS = 1_000;
const DRAIN_TIMEOUT_MS = 240_000;

/**
 * A scenario in which lock servers crash, join and leave while their clients work under injected faults. No client may
 * consider a lock its own after another client was granted it. Every waiter must be served once the faults stop.
 */
export const servers: Scenario = {
  name: 'servers',
  run: (world, seed) => new ServersScenario(world, new Dice(seed * 8_009)).run(),
};

interface Member {
  /** Stops the process gracefully. A server then hands its partitions over to other servers. */
  readonly stop: AbortController;
  readonly life: Promise<void>;
}

class ServersScenario {
  readonly #world: World;
  readonly #dice: Dice;
  readonly #servers = new Map<VirtualProcess, Member>();
  readonly #clients = new Map<VirtualProcess, Member>();
  readonly #hosts = new Map<VirtualProcess, LockServerHost>();
  readonly #spawner: ProcessSpawner;
  readonly #kind: Pick<FaultOptions, 'faults' | 'requests'>;
  /** The client sessions that were revoked by hand. */
  readonly #revoked = new Set<string>();
  readonly #deletedByForce = new Set<VirtualProcess>();
  #isWorking = true;

  constructor(world: World, dice: Dice) {
    this.#world = world;
    this.#dice = dice;
    const supervised = dice.pick([0, 0.3, 1]) ?? 0;
    const ttls = dice.pick([[2], [2, 3, 5]]) ?? [];
    const isSkewed = dice.chance(0.6);
    this.#spawner = new ProcessSpawner(world, dice, { supervised, mended: 0.1, ttls, isSkewed });
    this.#kind = dice.pick(FAULT_SETS) ?? { faults: {}, requests: [] };
  }

  async run(): Promise<void> {
    const { time } = this.#world;
    const count = 2 + this.#dice.below(2);
    for (let index = 0; index < count; index += 1) this.#startServer();
    for (let index = 0; index < CLIENTS; index += 1) this.#startClient();
    const calm = new FaultFreeChecker(this.#world, (now, since) => {
      this.#world.progress.check(now, since, MAX_IDLE_MS);
    });
    const endRollouts = rollOut(this.#world, this.#dice, [5_000, 40_000], this.#servers, () =>
      this.#startServer(),
    );
    for (const round of ROUNDS) {
      const options = {
        ...this.#kind,
        faults: { ...this.#kind.faults, ...this.#manualActions, ...this.#nodes },
        crashed: (victim: VirtualProcess) => this.#replace(victim),
      };
      await withFaults(this.#world, this.#dice, options, round.trouble);
      const since = time.now;
      calm.since = since;
      await time.advance(round.calm / 2);
      if (round.calm / 2 >= SETTLED_MS) await this.#checkForcedDeletion();
      await time.advance(round.calm / 2);
      this.#checkNoLoss(since);
      calm.since = undefined;
    }
    this.#world.heal();
    calm.since = time.now;
    endRollouts();
    this.#isWorking = false;
    const lives = [...this.#clients.values()].map(({ life }) => life);
    await within(
      this.#world,
      DRAIN_TIMEOUT_MS,
      'everybody who waits is served',
      Promise.all(lives),
    );
    await this.#shutDown(this.#clients);
    await this.#shutDown(this.#servers);
  }

  /** Unsafe manual actions on clients and their locks. */
  get #manualActions(): Record<string, FaultKind> {
    const { store, registry, time } = this.#world;
    const pick = (dice: Dice): VirtualProcess | undefined => dice.pick([...this.#clients.keys()]);
    return {
      'client revoked, dead or not': {
        weight: 0.4,
        inject: ({ dice }) => {
          const { name = '' } = pick(dice) ?? {};
          const session = store.names().find((one) => one.startsWith(`${name}-`));
          if (session === undefined) return undefined;
          store.editByHand(session, {}, { holderIdentity: '' });
          this.#revoked.add(session);
          return session;
        },
      },
      'lock of a server taken by force': {
        weight: 0.4,
        inject: ({ dice }) => {
          const found = [...this.#hosts].flatMap(([process, host]) =>
            host.partitions.flatMap((partition) =>
              [...partition.locks.values()].flatMap(({ holders }) =>
                holders.map((holder) => ({ process, host, partition, holder })),
              ),
            ),
          );
          const { process, host, partition, holder } = dice.pick(found) ?? {};
          if (!process?.host.awake || !partition || !holder) return undefined;
          const isOwner = process.host.peek(() => host?.ownsAll(1 << partition.number));
          if (!isOwner) return undefined;
          const { client, id, epoch, counter } = holder;
          const attempt = `${client.slice(client.lastIndexOf('-') + 1)}.${String(id)}`;
          time.schedule(MAX_UNAWARE_MS, registry.taken(attempt, fenceOf(epoch, counter)));
          partition.forceRelease(holder, 'by force');
          return 'somebody on call';
        },
      },
    };
  }

  /** Node faults: a client and a server crash at about the same time, or a server's Pod is force-deleted. */
  get #nodes(): Record<string, FaultKind> {
    const pick = (members: ReadonlyMap<VirtualProcess, Member>): VirtualProcess | undefined =>
      this.#dice.pick([...members.keys()].filter(({ host }) => host.state === 'running'));
    const crash = (victim: VirtualProcess): void => {
      victim.crash();
      this.#replace(victim);
    };
    return {
      'client and server crash': {
        weight: 1,
        inject: ({ dice }) => {
          const [client, server] = [pick(this.#clients), pick(this.#servers)];
          if (!client || !server) return undefined;
          crash(client);
          // With a delay, the replacement client may already have its first lock when the server crashes.
          this.#world.time.schedule(dice.chance(0.5) ? 0 : dice.between(0, 100), () => {
            if (server.host.state === 'running' && this.#servers.has(server)) crash(server);
          });
          return `${client.name} and ${server.name}`;
        },
      },
      'server deleted by force': {
        weight: 0.7,
        inject: ({ dice }) => {
          const [server, member] = dice.pick([...this.#servers]) ?? [];
          if (!server || !member || server.host.state !== 'running') return undefined;
          this.#deleteByForce(server, member);
          return server.name;
        },
      },
    };
  }

  /**
   * Simulates `kubectl delete pod --force`. In any order, the garbage collector deletes the server's sessions, and the
   * kubelet sends SIGTERM and then kills the process.
   */
  #deleteByForce(server: VirtualProcess, { stop }: Member): void {
    const { time, store } = this.#world;
    const collect = (): void => {
      const sessions = store.names().filter((name) => name.startsWith(`${server.name}-`));
      for (const session of sessions) store.removeByHand(session);
      if (server.alive) time.schedule(MAX_REACTION_MS / 10, collect);
    };
    this.#world.note(server.name, 'is deleted by force');
    this.#deletedByForce.add(server);
    this.#servers.delete(server);
    this.#startServer();
    time.schedule(this.#dice.between(0, MAX_REACTION_MS), collect);
    time.schedule(this.#dice.between(0, MAX_REACTION_MS), () => {
      stop.abort();
      void server.close();
      time.schedule(MIN_GRACE_MS, () => server.crash());
    });
  }

  /** Checks, without other faults, that a force-deleted server has released its partitions by the time it is killed. */
  async #checkForcedDeletion(): Promise<void> {
    const { time, store } = this.#world;
    const [server, member] = this.#dice.pick([...this.#servers]) ?? [];
    if (!server || !member || server.host.state !== 'running') return;
    // Collect the lock attempts that the server has abandoned, to exempt them from the check. A delayed request may add
    // them to a Lease again, and the only list of them is deleted with the session.
    const disowned = store.names().flatMap((name) => {
      const lease = name.startsWith(`${server.name}-`) ? store.peek(name) : undefined;
      return lease ? [...abandonedAttempts(lease)] : [];
    });
    this.#deleteByForce(server, member);
    await time.advance(MAX_REACTION_MS + MIN_GRACE_MS);
    const left = store.names().find((name) => {
      const entries = Object.entries(store.peek(name)?.metadata.annotations ?? {});
      const isIts = ([key, entry]: [string, string]): boolean =>
        entry.includes(` session=${server.name}-`) && !disowned.includes(key.split('/')[1] ?? '');
      return name.startsWith(`${SERVICE}.server.shard-`) && entries.some(isIts);
    });
    if (left !== undefined)
      throw new Violation('slow-recovery', `${left} waits for ${server.name}`);
  }

  /** Starts a server, and restarts it if it fails with a leasehold error. */
  #startServer(): void {
    // Use no supervisor if API requests can fail. After a 403, the supervisor would check the API server's readiness
    // once for each of the lock server's many locks.
    const isRefused = this.#kind.requests?.length !== 0;
    const process = this.#spawner.next(isRefused ? { supervised: 0 } : {});
    this.#world.note(process.name, 'is a server');
    const stop = new AbortController();
    const { signal } = stop;
    const living = async (): Promise<void> => {
      while (!signal.aborted) {
        try {
          await process.serve(SERVICE, signal, (host) => this.#hosts.set(process, host));
        } catch (error) {
          if (!isLeaseholdError(error)) throw error;
          this.#world.note(process.name, `serves no more: ${error.message}`);
        }
        await sleep(process, 1_000);
      }
    };
    const life = living();
    life.catch((error: unknown) => this.#world.fail(error));
    this.#servers.set(process, { stop, life });
  }

  #startClient(): void {
    const process = this.#spawner.next({ ttls: CLIENT_TTLS });
    const dice = this.#dice;
    const habits = clientWorkload(dice, LOCKS, SEMAPHORES);
    const isRunning = (): boolean => this.#isWorking;
    const lives = Array.from({ length: 1 + dice.below(3) }, () =>
      workOnServer({ world: this.#world, process, dice }, habits, isRunning),
    );
    for (const one of lives) one.catch((error: unknown) => this.#world.fail(error));
    const life = Promise.all(lives).then(() => undefined);
    this.#clients.set(process, { stop: new AbortController(), life });
  }

  #replace(victim: VirtualProcess): void {
    this.#spawner.cleanUp(victim);
    if (this.#servers.delete(victim)) this.#startServer();
    if (this.#clients.delete(victim)) this.#startClient();
  }

  /** Checks that no client loses a lock while servers only join and leave gracefully. */
  #checkNoLoss(calmSince: number): void {
    const { processes, lastLanding } = this.#world;
    const since = Math.max(calmSince, lastLanding) + SETTLED_MS;
    for (const process of processes) {
      if (this.#deletedByForce.has(process)) continue;
      // Ignore losses of revoked sessions. A client may notice the revocation late, only after a renewal has timed out.
      const isRevoked = (attempt: string): boolean =>
        this.#revoked.has(`${process.name}-${attempt.slice(0, 8)}`);
      const lost = process
        .eventsOf('lost')
        .find(({ at, attempt }) => at > since && !isRevoked(attempt));
      if (lost) throw new Violation('lost', `${lost.lock} of ${process.name}: ${lost.reason}`);
    }
  }

  async #shutDown(members: ReadonlyMap<VirtualProcess, Member>): Promise<void> {
    for (const { stop } of members.values()) stop.abort();
    await shutDownAndCheck(this.#world, members.keys());
  }
}
