import { holderName } from '../../diagnosis/holder/name.ts';
import { skippedDelayWarning } from '../../diagnosis/holder/removal.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { unlessNotFound } from '../../kube/status-error.ts';
import { leaseName } from '../../protocol/lease-name.ts';
import { lockDelayOf } from '../../protocol/lock-delay.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import { parseRecord } from '../../protocol/record.ts';
import type { Facts } from '../../inspect/facts.ts';
import { findNamed, isNamed } from '../../inspect/find.ts';
import { listSnapshot } from '../../inspect/list.ts';
import { LiveView, type LiveViewListener } from '../../inspect/live-view.ts';
import { hasPodEntry } from '../../inspect/pod-locks.ts';
import { InternalLocks } from '../../inspect/server-view.ts';
import { eventsOf } from '../../inspect/surroundings.ts';
import type { CasContext } from '../../kube/lease/compare-and-swap.ts';
import { listError } from '../../kube/lease/lease-list.ts';
import { writeReleaseRequests } from '../../primitives/lock/release-request.ts';
import { isKnownDead, type SessionState } from '../../session/liveness/session-state.ts';
import { deletePodAdvice } from '../output/pod-advice.ts';
import { podsNotListed } from '../output/pod-lines.ts';
import {
  classify,
  findHolder,
  holderIds,
  notifyHolder,
  releaseHolder,
  type FoundHolder,
} from '../repair/release-by-force.ts';
import type { ClusterFlags } from '../../cli-runtime/connection-options.ts';
import { isSilent } from '../repair/session-holder.ts';
import {
  nameHint,
  suggestOtherLocations,
  warnIfNamespaceMissing,
  suggestSimilarNames,
} from './not-found-hints.ts';
import { rejectInternalLock } from './reject-partition.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import { counted, printable } from '../../cli-runtime/output/text.ts';
import {
  remainingValidityMs,
  partyText,
  reservationWarning,
  seconds,
} from '../repair/session-text.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';
import type { LockBackend, EvictableHolder } from './with-locks.ts';

/** The backend for locks that are stored in Leases. It also covers elections, sessions and all other Leases. */
export function leaseLocks(cluster: Cluster, flags: ClusterFlags): LockBackend {
  const { transport, clock } = cluster;
  return {
    async list({ allNamespaces, selector, kind, deadlocks }) {
      const namespace = allNamespaces ? undefined : cluster.namespace;
      const { snapshot, chosen } = await listSnapshot(transport, clock, { namespace, selector });
      const ofLeasehold = snapshot
        .withoutInternalLocks(chosen)
        .filter((one) => one.kind !== 'other');
      const wanted = kind === 'job' ? 'schedule' : kind;
      const facts =
        kind === 'all' ? chosen : ofLeasehold.filter((one) => (wanted ?? one.kind) === one.kind);
      return {
        snapshot,
        facts,
        async printEmpty() {
          const ofKind = kind === 'all' ? 'Leases' : (kind ?? 'lock, election or session');
          const where = namespace === undefined ? 'any namespace' : `namespace ${namespace}`;
          const by = selector === undefined ? '' : ` has the labels ${selector}`;
          printMessage(`no ${deadlocks ? 'deadlock' : ofKind} in ${where}${by}`);
          if (snapshot.facts.length === 0) await warnIfNamespaceMissing(cluster, namespace);
          if (kind !== 'lock' || allNamespaces) return;
          await suggestOtherLocations(['ls'], cluster, flags, snapshot.facts);
        },
        end() {
          const hasPods = (one: Facts): boolean => one.kind === 'lock' && hasPodEntry(one);
          if (snapshot.podLocks.listed === 'none' && facts.some(hasPods)) {
            printMessage(podsNotListed(snapshot.podLocks.failure));
          }
          return 0;
        },
      };
    },

    async find(name) {
      const { namespace } = cluster;
      const { snapshot } = await listSnapshot(transport, clock, { namespace });
      const facts = findNamed(snapshot.facts, name);
      if (facts) {
        return { snapshot, facts, events: () => eventsOf(transport, namespace, facts.lease) };
      }
      printMessage(
        `no lock, election or session ${printable(name)} in namespace ${namespace}; ${nameHint(snapshot, name)}`,
      );
      if (snapshot.facts.length === 0) await warnIfNamespaceMissing(cluster, namespace);
      await suggestOtherLocations(['describe', name], cluster, flags, snapshot.facts);
      return undefined;
    },

    async follow({ name, allNamespaces, kind }, viewer, signal) {
      const namespace = allNamespaces ? undefined : cluster.namespace;
      const where = namespace === undefined ? 'all namespaces' : `namespace ${namespace}`;
      const internalLocks = new InternalLocks();
      const matchesName = (one: LeaseRef): boolean => name === undefined || isNamed(one, name);
      const isShown = (one: LeaseRef): boolean =>
        kind === 'all' || !internalLocks.has(one) || (name !== undefined && matchesName(one));
      const listener: LiveViewListener = {
        received: (facts) => internalLocks.addServers(facts),
        changed(change) {
          const isActor = change.session === name || change.process === name;
          if (isShown(change) && (isActor || matchesName(change))) viewer.changed(change);
        },
        listed({ facts }) {
          if (!viewer.onConnected(`${where}: ${summary(facts.filter(isShown))}`)) return;
          if (facts.length === 0) void warnIfNamespaceMissing(cluster, namespace);
          if (name === undefined || facts.some(matchesName)) return;
          void suggestOtherLocations(['watch', name], cluster, flags, facts);
        },
        stale: (failure) =>
          viewer.onInterrupted(listError(failure, { namespace }, ['watch']).message),
        podWatchFailed: (failure) =>
          printMessage(failure ? `${podsNotListed(failure)}; trying again` : 'watching Pods again'),
        resumed: () => void viewer.onConnected(where),
      };
      const deps = { requests: transport, clock, random: Math.random };
      await new LiveView(deps, { namespace }, listener).run(signal);
    },

    async held(run, name, { attempt, ask, force }) {
      const { casContext, namespace } = run;
      await rejectInternalLock(casContext.api, name);
      const { lease } = leaseName(name);
      const { record, holder } = await findHolder(casContext, lease, attempt);
      const held = record ? holderIds(record) : [];
      return {
        record,
        lease,
        title: name,
        argument: [name],
        deliveryNote:
          'The holder receives the request immediately, or within a second if it has just acquired the lock.',
        ask: (reason, holders) =>
          writeReleaseRequests(casContext, lease, reason, (holder) =>
            holders.some(({ id }) => id === holder.id),
          ),
        async attempts() {
          const read = unlessNotFound(await casContext.api.get(lease), `lock ${name}`);
          return read ? holderIds(parseRecord(read.body)) : [];
        },
        holder: holder && {
          ...holder,
          owner: classify(holder),
          warning: [...delayWarning(holder), stealWarning(holder, namespace)].join(' '),
          take: () => take(run.casContext, name, holder),
        },
        noHolderMessage: !record
          ? `lock ${name} is free: there is no Lease ${lease} in namespace ${namespace}; check the name and -n`
          : held.length === 0
            ? `nobody holds lock ${name}; the next waiter will take it`
            : `lock ${name} has no holder with attempt ID ${attempt ?? ''}; it is held by ${held.join(', ')}`,
        async suggestLocations() {
          await suggestSimilarNames(name, 'lock', cluster);
          const modeFlags = ask ? ['--ask'] : force ? ['--force'] : [];
          await suggestOtherLocations(['release', name, ...modeFlags], cluster, flags);
        },
        note: async (notice) => record !== undefined && run.note(record.lease, notice),
      };
    },
  };
}

type LeaseRef = Pick<Facts, 'namespace' | 'name' | 'lease'>;

function summary(facts: readonly Facts[]): string {
  return (['lock', 'election', 'session'] as const)
    .map((kind) => counted(facts.filter((one) => one.kind === kind).length, kind))
    .join(', ');
}

/** Explains what happens if the lock is taken from this holder. */
function stealWarning(found: FoundHolder, namespace: string): string {
  const { entry, session } = found;
  if (session?.state === 'blank') {
    const delay = entry ? lockDelayOf(entry) : 0;
    const when = delay > 0 ? `, after the lock-delay of ${seconds(delay)}` : '';
    return `The holder's session was revoked. Without a forced release, the next waiter frees the lock automatically${when}.`;
  }
  const holder = classify(found);
  switch (holder?.kind) {
    case undefined:
    case 'process':
      return processStealWarning(session, namespace);
    case 'pod':
      return podStealWarning(holder.pod, namespace);
    case 'reservation':
      return reservationWarning(holder, namespace);
  }
}

function delayWarning({ id, entry, session }: FoundHolder): string[] {
  const isAbandoned = session?.state === 'present' && isKnownDead(session, id);
  return entry?.lockDelay && !isAbandoned ? [skippedDelayWarning(entry.lockDelay)] : [];
}

function processStealWarning(session: SessionState | undefined, namespace: string): string {
  if (session?.state !== 'present') {
    return 'It is unknown whether the holder is still running. If so, it runs concurrently with the next holder, and only the fencing token protects the data that they write.';
  }
  if (!isSilent(session)) {
    return `WARNING: this steals the lock. The holder renewed ${seconds(session.renewedAgo ?? 0)} ago, and may be alive. If so, it continues until it notices: immediately if it watches the lock, otherwise at its next renewal, within ${seconds(session.ttl / 3)}; later if it is paused or partitioned. Until then two processes are working, and only the fencing token protects the data that they write.`;
  }
  const left = remainingValidityMs(session);
  const all = `To free all locks of that process instead of only this one: ${cmd`leasehold revoke ${session.lease.metadata.name} -n ${namespace}`}`;
  return left === 0
    ? `The holder's process is dead, paused or partitioned, and its locks have expired. A forced release is optional, because the next waiter frees the lock automatically. ${all}`
    : `The holder's process is dead, paused or partitioned. If it is not dead, it may continue for another ${seconds(left)}, and only the fencing token protects the data that it and the next holder write. ${all}`;
}

function podStealWarning(pod: EntryPod, namespace: string): string {
  return `WARNING: Pod ${pod.name} will keep running, unless it has already stopped, and is not notified. It then runs concurrently with the next holder, and only the fencing token protects the data that they write. ${deletePodAdvice('To free the lock safely, delete the Pod instead', pod, namespace)}`;
}

async function take(
  casContext: CasContext,
  name: string,
  holder: FoundHolder,
): ReturnType<EvictableHolder['take']> {
  const { id, entry, session } = holder;
  const released = await releaseHolder(casContext, holder);
  if (released.kind === 'released') {
    const owner = classify(holder);
    const process = session && 'identity' in session ? ` of ${session.identity}` : '';
    const identity = owner?.kind === 'reservation' ? ` of ${holderName(owner, 'cause')}` : process;
    const from = `attempt ${id}${entry ? `${identity} (session ${entry.session})` : ''}`;
    const holderAsked = await notifyHolder(casContext, holder);
    return { ...released, result: released.kind, from, holderAsked };
  }
  const others = released.kind === 'gone' ? released.holders.map(partyText) : [];
  const why =
    released.kind === 'revived'
      ? `the holder of lock ${name} has resumed renewing; run this again to take the lock anyway`
      : `attempt ${id} does not hold lock ${name} any more; ${others.length === 0 ? 'nobody does' : `it is held by ${others.join(', ')}`}`;
  return { result: released.kind, why };
}
