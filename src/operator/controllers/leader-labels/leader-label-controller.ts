import { CollectionWatch } from '../../../kube/informer/collection-watch.ts';
import { collectionPath, listError } from '../../../kube/lease/lease-list.ts';
import { asLease } from '../../../kube/lease/lease-shape.ts';
import { isConflict, isMissing } from '../../../kube/outcome.ts';
import { errorOf } from '../../../kube/status-error.ts';
import { leaderLabelValue } from '../../../protocol/lease-name.ts';
import {
  DELETION_COST,
  POD_FIELD_MANAGER,
  LEADER_LABEL,
  observedPod,
  type ObservedPod,
} from '../../../protocol/observed-pod.ts';
import { bodyOf, type Context } from '../../context.ts';
import type { Controller } from '../controller.ts';
import { candidatesOf, type KnownPods } from '../../proofs/holder-identity.ts';
import { WorkQueue } from '../../work-queue.ts';
import { LABELED_ELECTIONS, ElectionStore } from './election-store.ts';
import { haveEndpointsMoved } from './moved-endpoints.ts';

/**
 * The interval for polling EndpointSlices after a leader change. The interval starts short, because EndpointSlices
 * usually update within tens of milliseconds. It then grows, because the new leader's Pod may take longer to become
 * ready.
 */
const FIRST_POLL_MS = 50;
const MAX_POLL_MS = 1_000;
/** How long the former leader's Pod keeps the leader label, at most, while the new leader's Pod is not ready. */
const MAX_OVERLAP_MS = 30_000;
/**
 * How long the former leader keeps its label after the Lease became free. It covers the time until a candidate takes
 * over: client-go candidates poll every 2 to 4.4 s.
 */
const VACANCY_MS = 5_000;
/** Deletion cost of the leader's Pod. Other Pods have 0 by default. */
const COST_OF_LEADER = '1000';

/**
 * Keeps the label `leasehold.dev/leader` on the Pods of leaders and on no other Pod, so that a Service can select the
 * leader. Also sets a deletion cost on those Pods, so that a rolling update replaces the leader last. On every change,
 * the controller compares the labels with the leaders, and patches the difference by compare-and-swap. Another operator
 * replica can therefore take over at any point.
 */
export class LeaderLabelController implements Controller<string> {
  readonly #context: Context;
  readonly #elections: ElectionStore;
  readonly #queue: WorkQueue<string>;
  /**
   * Namespaces whose elections have been listed. Other namespaces are not reconciled yet. Without the list of
   * elections, the controller would remove correct leader labels as stale.
   */
  readonly #listed = new Set<string | undefined>();
  /**
   * For each namespace, the unfinished leader changes and their start times. A leader change is unfinished while the
   * former leader's Pod still has the leader label.
   */
  readonly #overlaps = new Map<string, Map<string, number>>();
  /** UIDs of Pods that have changed on the API server, but not yet in the cache. */
  readonly #outdated = new Set<string>();

  constructor(context: Context) {
    this.#context = context;
    this.#queue = new WorkQueue<string>(context, {
      controller: 'leader-labels',
      namespaceOf: String,
      maxRetries: Infinity,
    });
    this.#elections = new ElectionStore(context);
  }

  /** Runs until the signal aborts. The Pod cache must be synced. */
  async run(signal: AbortSignal): Promise<void> {
    this.#elections.subscribe((before, after) => {
      const isSame = before?.holder === after?.holder && before?.principal === after?.principal;
      if (!isSame) this.#enqueue((after ?? before)?.namespace ?? '');
    });
    this.#context.pods.subscribe((before, after) => {
      const pod = after ?? before;
      if (!pod) return;
      const wasOutdated = this.#outdated.delete(pod.uid);
      const isKnown = before !== undefined && after !== undefined;
      if (isKnown && !wasOutdated && before.leads?.value === after.leads?.value) return;
      const isLabeled = before?.leads !== undefined || after?.leads !== undefined;
      const mayMatter = isLabeled || this.#elections.namespaces().has(pod.namespace);
      if (mayMatter) this.#enqueue(pod.namespace);
    }, signal);
    await Promise.all([
      this.#elections.run(signal),
      this.#queue.run(signal, async ([namespace = '']) => {
        this.#queue.done(namespace, await this.reconcile(namespace, signal));
      }),
      ...this.#context.namespaces.map((namespace) => this.#watchElections(namespace, signal)),
    ]);
  }

  async #watchElections(namespace: string | undefined, signal: AbortSignal): Promise<void> {
    const { report, pods } = this.#context;
    const elections = this.#elections;
    const watch = new CollectionWatch(
      this.#context,
      { path: collectionPath(namespace), selector: LABELED_ELECTIONS },
      (item) => elections.read(asLease(item)),
      {
        listed: ({ items }) => {
          this.#listed.add(namespace);
          elections.replace(items, namespace);
          const labeled = [...pods.all()].filter(({ leads }) => leads !== undefined);
          for (const pod of labeled) this.#enqueue(pod.namespace);
          for (const within of elections.namespaces()) this.#enqueue(within);
        },
        written: (election) => elections.update(election),
        deleted: (election) => elections.delete(election),
        interrupted: (failure) => {
          const error = listError(failure, { namespace }, ['list', 'watch']);
          report({ type: 'failed', what: 'watch elections', error });
        },
      },
    );
    await watch.run(signal);
  }

  #enqueue(namespace: string): void {
    const isListed = this.#listed.has(undefined) || this.#listed.has(namespace);
    if (isListed) this.#queue.add(namespace);
  }

  /**
   * Makes the Pod labels in the namespace match the current leaders.
   *
   * @returns false if a write failed and must be retried
   */
  async reconcile(namespace: string, signal: AbortSignal): Promise<boolean> {
    const plan = this.#plan(namespace);
    let isDone = true;
    for (const { pod, value } of plan.set) {
      if (!(await this.#write(pod, value, signal))) isDone = false;
    }
    const overlaps = new Map<string, number>();
    for (const { pod, value, successor } of plan.remove) {
      if (signal.aborted) return true;
      if (successor) {
        const key = `${pod.uid} ${value} ${successor.uid}`;
        const now = this.#context.clock.now();
        const since = this.#overlaps.get(namespace)?.get(key) ?? now;
        overlaps.set(key, since);
        const removal = { pod, value, successor };
        if (now - since < MAX_OVERLAP_MS && !(await this.#hasTrafficMoved(removal, signal))) {
          const delay = Math.min(MAX_POLL_MS, Math.max(FIRST_POLL_MS, (now - since) / 4));
          this.#queue.addAfter(namespace, delay);
          continue;
        }
      }
      if (!(await this.#write(pod, undefined, signal))) isDone = false;
    }
    if (overlaps.size > 0) this.#overlaps.set(namespace, overlaps);
    else this.#overlaps.delete(namespace);
    return isDone;
  }

  #plan(namespace: string): LabelPlan {
    const { clock, pods, patterns } = this.#context;
    const known = pods.known(namespace);
    const elections = [...this.#elections.all()]
      .filter((one) => one.namespace === namespace)
      .map((election) => {
        const { name, holder, principal, vacantSince } = election;
        const left = vacantSince === undefined ? 0 : vacantSince + VACANCY_MS - clock.now();
        if (left > 0) this.#queue.addAfter(namespace, left);
        return {
          value: leaderLabelValue(name),
          leader: podOfLeader(holder, principal, known, patterns),
          isRecentlyVacant: left > 0,
        };
      });
    const present = known.pods.filter(({ uid }) => known.isPresent(uid));
    return planLabels(elections, present);
  }

  /** Whether traffic reaches the successor, so that the former leader's label can be removed. */
  async #hasTrafficMoved(
    { pod, value, successor }: { pod: ObservedPod; value: string; successor: ObservedPod },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { requests, pods } = this.#context;
    if (pods.find(successor.uid)?.leads?.value !== value) return false;
    const move = { value, from: pod.uid, to: successor.uid };
    const moved = await haveEndpointsMoved(requests, pod.namespace, move, signal);
    const what = `read the endpoints of the Services in namespace ${pod.namespace}`;
    return bodyOf(this.#context, moved, what, signal) ?? false;
  }

  /**
   * Sets the label, or removes it if `value` is undefined.
   *
   * @returns false if the write failed and must be retried
   */
  async #write(pod: ObservedPod, value: string | undefined, signal: AbortSignal): Promise<boolean> {
    const { requests, pods, report } = this.#context;
    const { namespace, name, uid, resourceVersion } = pod;
    const written = await requests.request({
      method: 'PATCH',
      path: `/api/v1/namespaces/${namespace}/pods/${name}`,
      query: { fieldManager: POD_FIELD_MANAGER },
      body: {
        metadata: {
          uid,
          resourceVersion,
          labels: { [LEADER_LABEL]: value ?? null },
          annotations: costOf(pod, value !== undefined),
        },
      },
      contentType: 'application/merge-patch+json',
      signal,
    });
    if (written.kind === 'done') {
      const now = observedPod(written.body);
      if (now) pods.updateFromResponse(now);
      const change = value === undefined ? 'removed' : 'set';
      const election = value ?? pod.leads?.value ?? '';
      report({ type: 'leader-label', change, namespace, pod: name, election });
      return true;
    }
    if (isMissing(written) || signal.aborted) return true;
    if (isConflict(written)) {
      // The patch had a conflict, so the cached Pod is stale. Mark the Pod, so that its next watch event triggers a
      // reconcile. Also retry, because that event may have arrived already.
      this.#outdated.add(uid);
      return false;
    }
    const what = `label Pod ${name} in namespace ${namespace}`;
    report({ type: 'failed', what, error: errorOf(written, what) });
    return false;
  }
}

/** Returns the patch for the deletion cost annotation. A cost that another client has set is left unchanged. */
function costOf({ deletionCost }: ObservedPod, leads: boolean): Record<string, string | null> {
  if (leads) return deletionCost === undefined ? { [DELETION_COST]: COST_OF_LEADER } : {};
  return deletionCost === 'ours' ? { [DELETION_COST]: null } : {};
}

export interface LabeledElection {
  readonly value: string;
  /** The leader's Pod. Undefined if there is no leader, or if its Pod is unknown. */
  readonly leader: ObservedPod | undefined;
  /** The Lease became free recently. The former leader keeps its label, because a candidate may take over soon. */
  readonly isRecentlyVacant?: boolean;
}

interface Removal {
  readonly pod: ObservedPod;
  readonly value: string;
  /** The new leader's Pod. `pod` keeps the label until Services route to this successor. */
  readonly successor: ObservedPod | undefined;
}

/** The leader labels to set and to remove, so that only the Pods of current leaders have the label. */
interface LabelPlan {
  readonly set: readonly { readonly pod: ObservedPod; readonly value: string }[];
  readonly remove: readonly Removal[];
}

/**
 * Computes the label changes for the Pods of a namespace. A Pod that leads several elections keeps its label if the
 * label names one of them. Otherwise the Pod gets the label of the alphabetically first election. A label that names an
 * unknown election is removed only if the operator wrote that label.
 */
export function planLabels(
  elections: readonly LabeledElection[],
  pods: readonly ObservedPod[],
): LabelPlan {
  const desired = new Map<string, string>();
  for (const { value, leader } of elections.toSorted((a, b) => (a.value < b.value ? -1 : 1))) {
    if (!leader) continue;
    if (leader.leads?.value === value || !desired.has(leader.uid)) desired.set(leader.uid, value);
  }
  const set: { pod: ObservedPod; value: string }[] = [];
  const remove: Removal[] = [];
  for (const pod of pods) {
    const value = desired.get(pod.uid);
    const label = pod.leads;
    if (value !== undefined) {
      if (label?.value !== value) set.push({ pod, value });
    } else if (label) {
      const election = elections.find((one) => one.value === label.value);
      if (election ? election.isRecentlyVacant : !label.isOurs) continue;
      const leader = election?.leader;
      const successor = leader && desired.get(leader.uid) === label.value ? leader : undefined;
      remove.push({ pod, value: label.value, successor });
    }
  }
  return { set, remove };
}

/**
 * Finds the Pod of a leader by its `holderIdentity`.
 *
 * @param principal - the holder's principal from the Lease, such as `pod:<uid>`. It selects the Pod if several match
 *   the identity
 */
export function podOfLeader(
  identity: string,
  principal: string | undefined,
  known: KnownPods,
  patterns: readonly RegExp[],
): ObservedPod | undefined {
  const candidates = candidatesOf(identity, known, patterns);
  const present = candidates.filter(({ uid }) => known.isPresent(uid));
  const named = present.find(({ uid }) => principal === `pod:${uid}`);
  return named ?? (present.length === 1 ? present[0] : undefined);
}
