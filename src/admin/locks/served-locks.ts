import { pause } from '../../util/clock.ts';
import { isLeaseholdError } from '../../util/errors.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { unlessNotFound } from '../../kube/status-error.ts';
import { leaseName } from '../../protocol/lease-name.ts';
import { parseRecord } from '../../protocol/record.ts';
import type { Entry } from '../../protocol/entry.ts';
import { ChangeTracker } from '../../inspect/changes.ts';
import type { LockFacts, SessionFacts } from '../../inspect/facts.ts';
import { listLeases } from '../../inspect/list.ts';
import {
  attemptOf,
  gracefullyEndedSessions,
  entriesOf,
  serverLockFacts,
  findServerLock,
  keyOf,
  listServerLocks,
  serverLockSnapshot,
  placeholderSession,
} from '../../inspect/served.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { eventsOf } from '../../inspect/surroundings.ts';
import { leaseApi } from '../../kube/lease/lease-api.ts';
import type { LockServer } from '../../lock-server/client/lock-server.ts';
import { PARTITIONS, partitionOf } from '../../lock-server/server/messages.ts';
import type { LockSnapshot } from '../../lock-server/server/queries.ts';
import { membersOf, serviceNames } from '../../lock-server/server/service-names.ts';
import { readSession } from '../../session/liveness/session-state.ts';
import { openForServers, type ClusterFlags } from '../../cli-runtime/connection-options.ts';
import { EXIT } from '../../cli-runtime/exit-codes.ts';
import { suggestOtherLocations } from './not-found-hints.ts';
import { podOf } from '../../cli-runtime/pod-of.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { serverPods } from '../output/server-pods.ts';
import { describeUnreachable } from '../output/server-problems.ts';
import { counted, printable } from '../../cli-runtime/output/text.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';
import type { LockCommand, LockBackend, EvictableHolder } from './with-locks.ts';

const DEADLINE_MS = 3_000;
const SESSION_SELECTOR = 'leasehold.dev/role=session';
const POLL_INTERVAL_MS = 1_000;
/** The maximum number of locks listed in a terminal. More would flood the screen. */
const MAX_LOCKS_IN_TERMINAL = 500;

/**
 * Runs `work` on the locks of a lock server. The CLI connects like an application, with its own session. If the servers
 * are unreachable from this machine, prints a command that does the same from inside a Pod.
 *
 * @returns the exit code
 */
export async function withServer(
  cluster: Cluster,
  flags: ClusterFlags & { readonly server: string },
  { name: command, lock, options = [] }: LockCommand,
  work: (locks: LockBackend) => Promise<number>,
): Promise<number> {
  const { server: name } = flags;
  const { transport, namespace } = cluster;
  const api = leaseApi(transport, namespace, DEADLINE_MS);
  const { service } = serviceNames(name);
  if (!unlessNotFound(await api.get(service), `lock server ${name}`)) {
    printMessage(
      `no lock server ${printable(name)} in namespace ${namespace}; to list them: ${cmd`leasehold ls --kind server -n ${namespace}`}`,
    );
    return EXIT.noSuchName;
  }
  const group = unlessNotFound(
    await api.get(leaseName(membersOf(name)).lease),
    `lock server ${name}`,
  );
  const members = group ? parseRecord(group.body).holders : [];
  if (members.length === 0) {
    printMessage(
      `lock server ${printable(name)} is not running; check its Pods: ${serverPods(name, namespace).show}`,
    );
    return EXIT.unreachable;
  }
  await using leasehold = await openForServers(flags);
  const server = leasehold.server(name);
  const { servers, partitions } = await server.reach(lock);
  const isReachable =
    lock === undefined ? partitions.length > 0 : partitions.includes(partitionOf(lock));
  if (isReachable) return await work(servedLocks(cluster, flags, server, partitions));
  const failures = servers.filter(({ trouble }) => trouble !== undefined);
  const pod = await podOf(
    cluster,
    members.map(({ session }) => session),
  );
  const words = [command, ...(lock === undefined ? [] : [lock]), '--server', name, ...options];
  const inPod = pod && cmd`kubectl exec ${pod} -n ${namespace} -- leasehold ${words}`;
  // Print the message before closing the client, because closing takes a moment.
  printMessage(printable(unreachableText(name, failures, inPod)));
  return EXIT.unreachable;
}

function unreachableText(
  name: string,
  failures: readonly { readonly address: string; readonly trouble: string | undefined }[],
  inPod: string | undefined,
): string {
  if (failures.length === 0) {
    return `a failover of lock server ${name} is in progress: run this again in a few seconds`;
  }
  const why = describeUnreachable(failures).join('; ');
  const command = inPod ? `: ${inPod}` : '';
  return `lock server ${name} cannot be reached from here (${why}); its Pods are often unreachable from outside the cluster, so run this in a Pod${command}`;
}

/**
 * Returns the backend for the locks of a lock server.
 *
 * @param partitions - the partitions that have a reachable server
 */
function servedLocks(
  cluster: Cluster,
  flags: ClusterFlags,
  server: LockServer,
  partitions: readonly number[],
): LockBackend {
  const { transport, clock, namespace } = cluster;
  const printableName = printable(server.name);
  const serverText = `lock server ${printableName}`;
  /**
   * Returns the prefix of an Event message, which contains the lock's name. A lock on a lock server has no Lease of its
   * own. The Events of all such locks are therefore attached to the lock server's Lease.
   */
  const eventPrefix = (name: string): string => `lock ${JSON.stringify(name)}: `;
  const { service } = serviceNames(server.name);
  return {
    async list({ output }) {
      const max = process.stdout.isTTY && output !== 'json' ? MAX_LOCKS_IN_TERMINAL : Infinity;
      const { reported, total, recovering } = await listServerLocks(server, partitions, max);
      const { snapshot, locks } = await snapshotOf(cluster, server, reported);
      const missing = PARTITIONS - partitions.length;
      const partitionsText = (count: number): string =>
        `${serverText}: ${count} of its ${PARTITIONS} partitions`;
      return {
        snapshot,
        facts: locks,
        async printEmpty() {
          printMessage(`nobody holds a lock on ${serverText} in namespace ${namespace}`);
          await suggestOtherLocations(['ls'], cluster, flags);
        },
        end() {
          if (locks.length < total && max !== Infinity) {
            printMessage(
              `these are the first ${locks.length} of ${total} locks; for all of them: ${cmd`leasehold ls --server ${server.name} -n ${namespace}`} | less`,
            );
          }
          if (recovering.length > 0) {
            printMessage(
              `${partitionsText(recovering.length)} just moved to another replica, so the list may be incomplete: run this again`,
            );
          }
          if (missing === 0) return 0;
          printMessage(
            `${partitionsText(missing)} cannot be queried, so the list is incomplete. Either a failover is in progress, or a replica cannot be reached from here`,
          );
          return EXIT.unreachable;
        },
      };
    },

    async find(name) {
      const reported = await findServerLock(server, name);
      if (!reported) {
        printMessage(
          `nobody holds lock ${printable(name)} on ${serverText} in namespace ${namespace}, or waits for it`,
        );
        await suggestOtherLocations(['describe', name], cluster, flags);
        return undefined;
      }
      const { snapshot, locks } = await snapshotOf(cluster, server, [reported]);
      const [facts] = locks as [LockFacts];
      return {
        snapshot,
        facts,
        async events() {
          const list = await eventsOf(transport, namespace, service);
          const events = list.events?.filter(({ message }) =>
            message.startsWith(eventPrefix(name)),
          );
          return { ...list, events };
        },
      };
    },

    async follow({ name = '' }, viewer, signal) {
      const tracker = new ChangeTracker(clock, (change) => {
        if (change.name !== name || change.type.startsWith('session-')) return;
        viewer.changed({ ...change, server: server.name });
      });
      let before: string | undefined;
      while (!signal.aborted) {
        try {
          const reported = await findServerLock(server, name);
          const text = JSON.stringify(reported ?? null);
          if (text !== before) {
            const { snapshot } = await snapshotOf(cluster, server, reported ? [reported] : []);
            tracker.listed(snapshot);
          }
          before = text;
          const { holding = 0, waiting = 0 } = reported ?? {};
          viewer.onConnected(
            `lock ${printable(name)} on ${serverText}: ${counted(holding, 'holder')}, ${counted(waiting, 'waiter')}`,
          );
        } catch (error) {
          if (before === undefined || !isLeaseholdError(error)) throw error;
          viewer.onInterrupted(error.message);
        }
        await pause(clock, POLL_INTERVAL_MS, signal);
      }
    },

    async held(run, name, { ask, attempt, force }) {
      const reported = await findServerLock(server, name);
      const record =
        reported && serverLockFacts(reported, { namespace, server: server.name }, new Map());
      const [entry, ...others] = (record?.holders ?? []).filter(
        ({ id }) => attempt === undefined || id === attempt,
      );
      const by = attempt === undefined ? '' : ` with attempt ID ${attempt}`;
      return {
        record,
        title: `${name} on lock server ${server.name}`,
        argument: [name, '--server', server.name],
        deliveryNote: 'The holder sees the request at once.',
        async ask(reason, holders) {
          const asked: string[] = [];
          for (const holder of holders) {
            const query = { what: 'ask', name, ...keyOf(holder), reason } as const;
            if ((await server.query(query, name)).asked > 0) asked.push(holder.id);
          }
          return asked;
        },
        attempts: async () => (await findServerLock(server, name))?.holders.map(attemptOf) ?? [],
        holder:
          ask || !record || !entry || others.length > 0
            ? undefined
            : {
                id: entry.id,
                entry,
                session: await readSession(run.casContext, entry.session),
                warning:
                  'WARNING: this steals the lock. The server notifies the holder immediately, but cannot stop it, and a paused or partitioned holder misses the notification. Until it notices, two processes may be working, and only the fencing token protects the data that they write.',
                take: () => take(server, name, entry, record.holders),
              },
        noHolderMessage: `nobody holds lock ${name} on lock server ${server.name}${by} in namespace ${namespace}`,
        suggestLocations() {
          const how = ask ? ['--ask'] : force ? ['--force'] : [];
          return suggestOtherLocations(['release', name, ...how], cluster, flags);
        },
        async note(notice) {
          const found = unlessNotFound(
            await run.casContext.api.get(service),
            `lock server ${server.name}`,
          );
          if (!found) return false;
          return run.note(found.body, { ...notice, message: eventPrefix(name) + notice.message });
        },
      };
    },
  };
}

async function take(
  server: LockServer,
  name: string,
  holder: Entry,
  before: readonly Entry[],
): ReturnType<EvictableHolder['take']> {
  const { id, session } = holder;
  const reason = 'somebody took the lock by leasehold release --force';
  const { taken, lock } = await server.query(
    { what: 'take', name, ...keyOf(holder), reason },
    name,
  );
  if (!taken) {
    return { result: 'gone', why: `attempt ${id} does not hold lock ${name} any more` };
  }
  const holders = (lock?.holders ?? []).map((one) => ({
    id: attemptOf(one),
    session: one.session,
  }));
  return {
    result: 'released',
    from: `attempt ${id} (session ${session})`,
    granted: holders.filter((one) => !before.some((other) => other.id === one.id)),
    // A lock on a lock server has no Lease to delete, so `deleted` means that the lock is free.
    deleted: lock === null,
    confirmed: true,
    holderAsked: true,
  };
}

/** Builds a snapshot of these locks and the sessions of their holders and waiters. */
async function snapshotOf(
  { transport, clock, namespace }: Cluster,
  server: LockServer,
  reported: readonly LockSnapshot[],
): Promise<{ snapshot: Snapshot; locks: readonly LockFacts[] }> {
  const sessions = new Map<string, SessionFacts>();
  let at = clock.wall();
  try {
    // List the sessions after the locks, so that the list includes the session of every holder.
    const scope = { namespace, selector: SESSION_SELECTOR };
    const listed = await listLeases(transport, clock, scope);
    ({ at } = listed);
    for (const one of listed.facts) if (one.kind === 'session') sessions.set(one.lease, one);
    for (const session of await gracefullyEndedSessions(server, reported, sessions)) {
      sessions.set(session, placeholderSession(session, namespace, at));
    }
  } catch (error) {
    // Listing sessions may be forbidden, which is normal with an application's Role. In that case, show all sessions as
    // live.
    if (!isLeaseholdError(error, 'FORBIDDEN')) throw error;
    for (const { session } of reported.flatMap(entriesOf)) {
      sessions.set(session, placeholderSession(session, namespace, at));
    }
  }
  return serverLockSnapshot(reported, { namespace, server: server.name }, sessions, at);
}
