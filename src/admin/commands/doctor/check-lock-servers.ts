import { diagnoseLockServer } from '../../../diagnosis/lock-servers.ts';
import { isLeaseholdError } from '../../../util/errors.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import type { LockServerView } from '../../../inspect/views.ts';
import type { Leasehold } from '../../../index.ts';
import { PARTITIONS } from '../../../lock-server/server/messages.ts';
import type { PartitionStats } from '../../../lock-server/server/queries.ts';
import { beganAt } from '../../../lock-server/server/partition-term.ts';
import { openForServers, type ClusterFlags } from '../../../cli-runtime/connection-options.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { serverPods } from '../../output/server-pods.ts';
import { describeUnreachable } from '../../output/server-problems.ts';
import { counted, durationText, listed } from '../../../cli-runtime/output/text.ts';
import { findingOf, type Finding, type ProblemFinding } from './finding.ts';

/**
 * The doctor reports a partition whose recovery from a server crash takes longer than this. Recovery normally takes
 * seconds, unless the servers have a long TTL.
 */
const SLOW_RECOVERY_MS = 60_000;
/** The doctor warns when usage reaches this fraction of a limit. */
const WARNING_FRACTION = 0.8;

/**
 * Checks the lock servers of a namespace. First inspects their Leases, and then connects to the servers as an
 * application would.
 */
export async function checkLockServers(
  flags: ClusterFlags,
  snapshot: Snapshot,
): Promise<Finding[]> {
  const views = snapshot.facts
    .filter(({ kind }) => kind === 'server')
    .map((one) => snapshot.view(one)) as LockServerView[];
  const running = views.filter((view) => liveServers(view).length > 0);
  const findings: Finding[] = [];
  // A single server is a risk but not a current failure, so it is reported last.
  const risks: Finding[] = [];
  for (const view of views) {
    const data = { server: view.name, servers: liveServers(view).length };
    for (const problem of diagnoseLockServer(view)) {
      const list = problem.kind === 'single-server' ? risks : findings;
      list.push(findingOf('lock-server', problem, snapshot.at, data));
    }
  }
  if (running.length === 0) return findings;
  try {
    await using leasehold = await openForServers(flags);
    for (const view of running) findings.push(await checkByQuery(leasehold, view, snapshot.at));
  } catch (error) {
    if (!isLeaseholdError(error)) throw error;
    findings.push({
      check: 'lock-server',
      level: 'info',
      message: `the lock servers were not queried: ${error.message}`,
    });
  }
  return [...findings, ...risks];
}

/**
 * Returns the servers whose session is live. The member list alone is not reliable: a killed server stays listed until
 * another server removes the entry.
 */
function liveServers({ servers }: LockServerView): LockServerView['servers'] {
  return servers.filter(({ sessionState }) => sessionState === 'live');
}

async function checkByQuery(
  leasehold: Leasehold,
  { name, namespace, servers: known, partsWithoutServer }: LockServerView,
  at: number,
): Promise<Finding> {
  const server = leasehold.server(name);
  const { servers, partitions } = await server.reach();
  const about = { check: 'lock-server', data: { server: name } };
  const unreachable = servers.filter(({ trouble }) => trouble !== undefined);
  if (unreachable.length > 0) {
    const [first] = unreachable;
    const pod = known.find(({ address }) => address === first?.address)?.pod;
    const log = pod ? `: ${cmd`kubectl logs ${pod} -n ${namespace}`}` : '';
    return {
      ...about,
      level: 'warning',
      message: `lock server ${name}: ${counted(unreachable.length, 'server')} cannot be reached from here (${listed(describeUnreachable(unreachable), 3)})`,
      remedy: `no action is needed if the server is unreachable only from outside the cluster. If applications report it too, read the log of that server${log}; then see docs/guides/lock-server.md#networks-and-service-meshes`,
    };
  }
  const states = await Promise.all(
    partitions.map((partition) => server.query({ what: 'state', partition }, partition)),
  );
  const recovery = recoveryOf(name, states, at);
  if (recovery) return { ...about, ...recovery };
  const silent = PARTITIONS - partitions.length - partsWithoutServer.length;
  if (silent > 0) {
    return {
      ...about,
      level: 'warning',
      message: `no server responds for ${silent} of ${PARTITIONS} partitions of lock server ${name}: locks in these partitions are unavailable`,
      remedy: `no action is needed if a server has just started or stopped; otherwise check the logs of these Pods: ${serverPods(name, namespace).show}`,
    };
  }
  const warnings = states.flatMap(limitWarnings);
  if (warnings.length > 0) {
    return {
      ...about,
      level: 'warning',
      message: `lock server ${name} is near its limits: ${listed([...new Set(warnings)], 3)}`,
      remedy:
        'reduce this load, for example by splitting unrelated applications across lock servers: at a limit, new connections or lock requests are rejected (docs/guides/lock-server.md#limits)',
    };
  }
  const all = `lock server ${name}: ${counted(servers.length, 'server')} can be reached, with room for more locks`;
  return { ...about, level: 'good', message: all };
}

/**
 * Reports the partitions that are recovering from a server crash. During recovery, the partition's new owner withholds
 * locks. It waits for the clients of the crashed server to report which locks they hold.
 */
export function recoveryOf(
  name: string,
  states: readonly PartitionStats[],
  at: number,
): Pick<ProblemFinding, 'level' | 'message' | 'remedy'> | undefined {
  const recovering = states.filter(({ isRecovering }) => isRecovering);
  if (recovering.length === 0) return undefined;
  const since = Math.min(...recovering.map(({ epoch }) => beganAt(epoch)));
  const lasted = Math.max(0, at - since);
  return {
    level: 'warning',
    message: `${recovering.length} of ${PARTITIONS} partitions of lock server ${name} are recovering from a server crash, for ${durationText(lasted / 1_000)} so far: their locks are not granted meanwhile`,
    remedy:
      lasted > SLOW_RECOVERY_MS
        ? 'check the logs of the servers: a recovery should take only 15s, or 3 times their --ttl'
        : 'no action is needed: a recovery takes 15s, or 3 times the --ttl of the servers',
  };
}

/** Describes the limits that are almost reached, so that the user can act before the server rejects applications. */
export function limitWarnings(state: PartitionStats): string[] {
  const { limits, connections, ofBusiestClient, longestQueue, entries } = state;
  const near = (used: number, limit: number, what: string): string[] =>
    used < WARNING_FRACTION * limit ? [] : [`${used} ${what} (the limit is ${limit})`];
  return [
    ...near(connections, limits.connections, 'connections to one server'),
    ...near(
      ofBusiestClient,
      limits.ofClient,
      'locks that one client holds or awaits in one partition',
    ),
    ...near(longestQueue, limits.ofLock, 'waiters for one lock'),
    ...near(entries, limits.ofPartition, 'holders and waiters in a partition'),
  ];
}
