import {
  isProvenDead,
  mayHaveRestarted,
  seemsRestarted,
  type Restart,
} from '../diagnosis/holder/restart.ts';
import { collectionPath } from '../kube/lease/lease-list.ts';
import type { Requests } from '../kube/transport/requests.ts';
import type { Lease } from '../protocol/lease.ts';
import { parseTime } from '../util/lenient-json.ts';
import { factsOf, type SessionFacts } from './facts.ts';
import { DEADLINE_MS, readPods, type PodInfo } from './surroundings.ts';

/** The sessions whose process has ended with a restart of its container, by name. */
export type Restarts = ReadonlyMap<string, Restart>;

/** Sends one GET for the Pod of each session. Omits a session whose Pod cannot be read. */
export async function readRestarts(
  requests: Requests,
  sessions: readonly SessionFacts[],
): Promise<Restarts> {
  const all = await Promise.all(
    sessions.map(async (session) => {
      const pods = await readPods(requests, session.namespace, session.pod ? [session.pod] : []);
      return [...(await restartsIn(requests, [session], pods))];
    }),
  );
  return new Map(all.flat());
}

/** Like {@link readRestarts}, for Pods that were already read. */
export async function restartsIn(
  requests: Requests,
  sessions: readonly SessionFacts[],
  pods: ReadonlyMap<string, PodInfo>,
): Promise<Restarts> {
  const restarts = new Map<string, Restart>();
  await Promise.all(
    sessions.map(async (session) => {
      const pod = pods.get(session.pod ?? '')?.object;
      if (!mayHaveRestarted(pod, session)) return;
      const restart = await confirm(requests, pod, session);
      if (restart) restarts.set(session.lease, restart);
    }),
  );
  return restarts;
}

/** Reads the session again: the proof needs the whole Lease, and the process may have renewed it since the snapshot. */
async function confirm(
  requests: Requests,
  pod: unknown,
  listed: SessionFacts,
): Promise<Restart | undefined> {
  const path = `${collectionPath(listed.namespace)}/${listed.lease}`;
  const read = await requests.request<Lease>({ method: 'GET', path, deadline: DEADLINE_MS });
  if (read.kind !== 'done') return seemsRestarted(pod, listed) ? 'probable' : undefined;
  const session = factsOf(read.body);
  if (session.kind !== 'session' || session.uid !== listed.uid) return undefined;
  if (isProvenDead(pod, read.body, read.serverTime)) return 'proven';
  // The process wrote `acquireTime` by its node's clock, so a skew cannot make its own container look newer than that.
  const startedAt = parseTime(read.body.spec?.acquireTime) ?? session.startedAt;
  const isNewer = mayHaveRestarted(pod, { ...session, startedAt });
  return isNewer && seemsRestarted(pod, session) ? 'probable' : undefined;
}
