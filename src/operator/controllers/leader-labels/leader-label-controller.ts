import { leaderLabelValue } from '../../../protocol/lease-name.ts';
import { CollectionWatch } from '../../../kube/informer/collection-watch.ts';
import { collectionPath, listError } from '../../../kube/lease/lease-list.ts';
import { asLease } from '../../../kube/lease/lease-shape.ts';
import { isConflict, isMissing } from '../../../kube/outcome.ts';
import { errorOf } from '../../../kube/status-error.ts';
import { Backlog } from '../../work-queue.ts';
import { bodyOf, type Context } from '../../context.ts';
import { haveMoved } from './moved-endpoints.ts';
import { LED_ELECTIONS, LedElections } from './election-store.ts';
import {
  DELETION_COST,
  LABELLER,
  LEADER_LABEL,
  observedPod,
  type ObservedPod,
} from '../../cache/observed-pod.ts';
import { holdersOf, type KnownPods } from '../../proofs/holder-identity.ts';

/** Endpoints change within tens of milliseconds, or when the new leader becomes ready. */
const FIRST_POLL_MS = 50;
const MOST_POLL_MS = 1_000;
/** How long the former leader keeps its label while the new one is not ready. */
const MOST_OVERLAP_MS = 30_000;
/** How long a Lease may stay free before somebody takes it. client-go looks every 2 to 4.4 s. */
const VACANCY_MS = 5_000;
/** Deletion cost of the leader's Pod. Other Pods have 0 by default. */
const COST_OF_LEADER = '1000';

/**
 * Keeps the label `leasehold.dev/leader` on the Pods of leaders, and on no others, so that a
 * Service can select them. It also sets a deletion cost, so that a rolling update replaces the
 * leader last. On every change it compares the labels with the leaders and writes the difference by
 * compare-and-swap, so another operator can continue at any point.
 */
export class LeaderLabels {
  readonly #parts: Context;
  readonly #elections: LedElections;
  readonly #pending: Backlog<string>;
  /** Namespaces whose elections are known. Before that, a label may look wrong although it is right. */
  readonly #listed = new Set<string | undefined>();
  /** By namespace: each handover from one Pod to another, and since when it lasts. */
  readonly #overlaps = new Map<string, Map<string, number>>();
  /** Uids of Pods that have changed on the server, but not yet in our index. */
  readonly #outdated = new Set<string>();

  constructor(parts: Context) {
    this.#parts = parts;
    this.#pending = new Backlog(parts.clock, { mostTries: Infinity });
    this.#elections = new LedElections(parts);
  }

  /** Runs until the signal aborts. The index must know all Pods. */
  async run(signal: AbortSignal): Promise<void> {
    this.#elections.subscribe((before, after) => {
      const isSame = before?.holder === after?.holder && before?.principal === after?.principal;
      if (!isSame) this.#look((after ?? before)?.namespace ?? '');
    });
    this.#parts.pods.subscribe((before, after) => {
      const pod = after ?? before;
      if (!pod) return;
      const isAwaited = this.#outdated.delete(pod.uid);
      const isKnown = before !== undefined && after !== undefined;
      if (isKnown && !isAwaited && before.leads?.value === after.leads?.value) return;
      const isLabelled = before?.leads !== undefined || after?.leads !== undefined;
      const mayMatter = isLabelled || this.#elections.namespaces().has(pod.namespace);
      if (mayMatter) this.#look(pod.namespace);
    }, signal);
    await Promise.all([
      this.#elections.run(signal),
      this.#pending.run(signal, async ([namespace = '']) => {
        this.#pending.tried(namespace, await this.#label(namespace, signal));
      }),
      ...this.#parts.namespaces.map((namespace) => this.#follow(namespace, signal)),
    ]);
  }

  async #follow(namespace: string | undefined, signal: AbortSignal): Promise<void> {
    const { report, pods } = this.#parts;
    const elections = this.#elections;
    const watch = new CollectionWatch(
      this.#parts,
      { path: collectionPath(namespace), selector: LED_ELECTIONS },
      (item) => elections.read(asLease(item)),
      {
        listed: ({ items }) => {
          this.#listed.add(namespace);
          elections.listed(items, namespace);
          const labelled = [...pods.all()].filter(({ leads }) => leads !== undefined);
          for (const pod of labelled) this.#look(pod.namespace);
          for (const within of elections.namespaces()) this.#look(within);
        },
        written: (election) => elections.written(election),
        deleted: (election) => elections.deleted(election),
        interrupted: (failure) => {
          const error = listError(failure, { namespace }, ['list', 'watch']);
          report({ type: 'failed', what: 'follow elections', error });
        },
      },
    );
    await watch.run(signal);
  }

  #look(namespace: string): void {
    const isListed = this.#listed.has(undefined) || this.#listed.has(namespace);
    if (isListed) this.#pending.add(namespace);
  }

  /** @returns false if something failed and needs another try */
  async #label(namespace: string, signal: AbortSignal): Promise<boolean> {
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
        const now = this.#parts.clock.now();
        const since = this.#overlaps.get(namespace)?.get(key) ?? now;
        overlaps.set(key, since);
        const removal = { pod, value, successor };
        if (now - since < MOST_OVERLAP_MS && !(await this.#isFollowed(removal, signal))) {
          const delay = Math.min(MOST_POLL_MS, Math.max(FIRST_POLL_MS, (now - since) / 4));
          this.#pending.addLater(namespace, delay);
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
    const { clock, pods, patterns } = this.#parts;
    const known = pods.known(namespace);
    const elections = [...this.#elections.all()]
      .filter((one) => one.namespace === namespace)
      .map((election) => {
        const { name, holder, principal, vacantSince } = election;
        const left = vacantSince === undefined ? 0 : vacantSince + VACANCY_MS - clock.now();
        if (left > 0) this.#pending.addLater(namespace, left);
        return {
          value: leaderLabelValue(name),
          leader: podOfLeader(holder, principal, known, patterns),
          isAwaited: left > 0,
        };
      });
    const present = known.pods.filter(({ uid }) => known.isPresent(uid));
    return planLabels(elections, present);
  }

  /** Whether clients of the leader reach the new one. */
  async #isFollowed(
    { pod, value, successor }: { pod: ObservedPod; value: string; successor: ObservedPod },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { requests, pods } = this.#parts;
    if (pods.find(successor.uid)?.leads?.value !== value) return false;
    const move = { value, from: pod.uid, to: successor.uid };
    const moved = await haveMoved(requests, pod.namespace, move, signal);
    const what = `read the endpoints of the Services in namespace ${pod.namespace}`;
    return bodyOf(this.#parts, moved, what, signal) ?? false;
  }

  /**
   * Sets the label, or removes it if `value` is undefined.
   *
   * @returns false if that failed and needs another try
   */
  async #write(pod: ObservedPod, value: string | undefined, signal: AbortSignal): Promise<boolean> {
    const { requests, pods, report } = this.#parts;
    const { namespace, name, uid, resourceVersion } = pod;
    const written = await requests.request({
      method: 'PATCH',
      path: `/api/v1/namespaces/${namespace}/pods/${name}`,
      query: { fieldManager: LABELLER },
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
      if (now) pods.answered(now);
      const change = value === undefined ? 'removed' : 'set';
      const election = value ?? pod.leads?.value ?? '';
      report({ type: 'leader-label', change, namespace, pod: name, election });
      return true;
    }
    if (isMissing(written) || signal.aborted) return true;
    if (isConflict(written)) {
      // The watch will report the change, or has just reported it.
      this.#outdated.add(uid);
      return false;
    }
    const what = `label Pod ${name} in namespace ${namespace}`;
    report({ type: 'failed', what, error: errorOf(written, what) });
    return false;
  }
}

/** Keeps a deletion cost that somebody else has set. */
function costOf({ deletionCost }: ObservedPod, leads: boolean): Record<string, string | null> {
  if (leads) return deletionCost === undefined ? { [DELETION_COST]: COST_OF_LEADER } : {};
  return deletionCost === 'ours' ? { [DELETION_COST]: null } : {};
}

export interface LabelledElection {
  readonly value: string;
  /** Undefined if nobody leads, or if the leader's Pod is not known. */
  readonly leader: ObservedPod | undefined;
  /** Nobody leads at the moment. The former leader keeps its label, as somebody may take over soon. */
  readonly isAwaited?: boolean;
}

interface Removal {
  readonly pod: ObservedPod;
  readonly value: string;
  /** The Pod that gets the label instead. This one keeps it until clients can reach the successor. */
  readonly successor: ObservedPod | undefined;
}

/** What to write so that exactly the leaders are labelled. */
interface LabelPlan {
  readonly set: readonly { readonly pod: ObservedPod; readonly value: string }[];
  readonly remove: readonly Removal[];
}

/**
 * Compares the labels of the Pods in a namespace with the leaders. A Pod that leads several
 * elections gets the label of one: the one it already has, or the first by name. The operator
 * removes labels of other elections only if it has written them.
 */
export function planLabels(
  elections: readonly LabelledElection[],
  pods: readonly ObservedPod[],
): LabelPlan {
  const due = new Map<string, string>();
  for (const { value, leader } of elections.toSorted((a, b) => (a.value < b.value ? -1 : 1))) {
    if (!leader) continue;
    if (leader.leads?.value === value || !due.has(leader.uid)) due.set(leader.uid, value);
  }
  const set: { pod: ObservedPod; value: string }[] = [];
  const remove: Removal[] = [];
  for (const pod of pods) {
    const value = due.get(pod.uid);
    const label = pod.leads;
    if (value !== undefined) {
      if (label?.value !== value) set.push({ pod, value });
    } else if (label) {
      const election = elections.find((one) => one.value === label.value);
      if (election ? election.isAwaited : !label.isOurs) continue;
      const leader = election?.leader;
      const successor = leader && due.get(leader.uid) === label.value ? leader : undefined;
      remove.push({ pod, value: label.value, successor });
    }
  }
  return { set, remove };
}

/**
 * Finds the Pod of a leader.
 *
 * @param principal - the principal in the Lease, which decides if several Pods match the identity
 */
export function podOfLeader(
  identity: string,
  principal: string | undefined,
  known: KnownPods,
  patterns: readonly RegExp[],
): ObservedPod | undefined {
  const { candidates } = holdersOf(identity, known, patterns);
  const present = candidates.filter(({ uid }) => known.isPresent(uid));
  const named = present.find(({ uid }) => principal === `pod:${uid}`);
  return named ?? (present.length === 1 ? present[0] : undefined);
}
