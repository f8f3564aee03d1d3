import { remedyText, type Problem } from '../../../diagnosis/problem.ts';
import { Diagnosis } from '../../../inspect/diagnosis.ts';
import { readElectionPods } from '../../../inspect/election-pods.ts';
import { readBlockedRetries, readSkippedRuns } from '../../../inspect/job-lock-problems.ts';
import { restartsIn } from '../../../inspect/restarts.ts';
import { withoutLease } from '../../../inspect/served.ts';
import { readPods, type PodInfo } from '../../../inspect/surroundings.ts';
import type { View } from '../../../inspect/views.ts';
import type { Cluster } from '../../../kube/cluster.ts';
import { description } from './description.ts';
import { jsonLines } from '../../../cli-runtime/output/json.ts';
import { printLines } from '../../../cli-runtime/output/stdout.ts';
import { commandText } from '../../../cli-runtime/output/command-line.ts';
import { printable } from '../../../cli-runtime/output/text.ts';
import { printMessage } from '../../../cli-runtime/stderr.ts';
import type { FoundLock } from '../../locks/with-locks.ts';

const MAX_EVENTS = 5;

/** Reads the Events, Pods and problems of a lock or another Lease, and prints its description. */
export async function describeLease(
  cluster: Cluster,
  found: FoundLock,
  output?: 'json',
): Promise<void> {
  const { snapshot, facts } = found;
  const { at } = snapshot;
  const view = snapshot.view(facts);
  const [{ events: all, eventsFailure }, pods] = await Promise.all([
    found.events(),
    readPods(cluster.transport, cluster.namespace, podsOf(view)),
  ]);
  const nodes = new Map([...pods].flatMap(([pod, { node }]) => (node ? [[pod, node]] : [])));
  const events = all?.slice(-MAX_EVENTS);
  // JSON has no field for the cause.
  if (output === 'json' && eventsFailure !== undefined) printMessage(printable(eventsFailure));
  await printLines(
    output === 'json'
      ? jsonLines({
          ...withoutLease(view),
          serverTime: new Date(at).toISOString(),
          nodes: Object.fromEntries(nodes),
          events: events ?? null,
        })
      : description(view, {
          nodes,
          events,
          eventsFailure,
          at,
          problems: await readProblems(cluster, found, pods),
        }),
  );
}

async function readProblems(
  { transport, namespace }: Cluster,
  { snapshot, facts }: FoundLock,
  pods: ReadonlyMap<string, PodInfo>,
): Promise<Problem[]> {
  const holders = facts.kind === 'lock' ? facts.holders : [];
  const sessions = holders.flatMap((entry) => snapshot.sessionOf(namespace, entry) ?? []);
  const restarts = await restartsIn(transport, sessions, pods);
  const electionPods = await readElectionPods(transport, snapshot, [facts]);
  const problems = new Diagnosis(snapshot, restarts, electionPods).of(facts);
  if (facts.kind !== 'lock' || facts.served) return problems;
  const { podLocks, at } = snapshot;
  const state = podLocks.stateOf(facts);
  const [retries, skips] = await Promise.all([
    readBlockedRetries(transport, state ? [state] : [], at),
    readSkippedRuns(transport, { namespace, lock: facts.name }),
  ]);
  // A blocked retry is the cause of the long hold, and waiting for it would not help.
  const others = problems.filter(({ kind }) => kind !== 'held-long' || retries.length === 0);
  return [...retries, ...others, ...skips];
}

/** A lock that is free now has no Lease, but may be taken at each scheduled time of a CronJob. */
export async function printSkippedRuns(
  { transport, namespace }: Cluster,
  lock: string,
): Promise<void> {
  for (const { cause, remedy } of await readSkippedRuns(transport, { namespace, lock })) {
    printMessage(printable(`${cause}. To fix: ${remedyText(remedy, commandText)}`));
  }
}

/**
 * Returns the Pods of a lock's holders, or the Pod of a session. `leasehold describe` shows the nodes of these Pods.
 * The Pods of waiters are not included.
 */
function podsOf(view: View): string[] {
  if (view.kind === 'Session') return view.pod === null ? [] : [view.pod];
  const holders = view.kind === 'Lock' ? view.holders : [];
  // The Pod of a Pod lock has already been listed, if its status is known.
  return holders.flatMap(({ pod, podLock }) => (podLock?.status ? [] : (pod ?? [])));
}
