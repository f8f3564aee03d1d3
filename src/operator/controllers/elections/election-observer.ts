import { diagnoseElection, hasCrashed } from '../../../diagnosis/elections.ts';
import { NamespacePods } from '../../../diagnosis/namespace-pods.ts';
import { factsOf, NODE_NAMESPACE } from '../../../inspect/facts.ts';
import { Snapshot } from '../../../inspect/snapshot.ts';
import { processNameOf } from '../../../protocol/candidates.ts';
import { ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { pause } from '../../../util/clock.ts';
import { listLeases, type Context } from '../../context.ts';
import { ELECTION } from '../../own-election.ts';
import type { Controller } from '../controller.ts';

export const ELECTIONS_INTERVAL_MS = 30_000;
/** Leaves out the heartbeats of nodes, which have no role label either. */
export const ELECTIONS_FIELD_SELECTOR = `metadata.namespace!=${NODE_NAMESPACE}`;
const MAX_PER_NAMESPACE = 50;
const MAX_ELECTIONS = 1_000;
/** The longest name of a Pod. An identity can have any length, but a label must not. */
const MAX_LEADER_LENGTH = 253;
/** For this long after a crash, an election keeps its series before others. It is the range of the alert. */
const RECENT_CRASH_MS = 30 * 60_000;

export interface ElectionStatus {
  readonly namespace: string;
  readonly lease: string;
  /** The leader's Pod. It lacks the random suffix of the identity, so that a restart creates no series. */
  readonly leader: string | undefined;
  readonly transitions: number;
  readonly crashes: number;
  /** When the last term that `crashes` counts ended. */
  readonly crashedAt: number | undefined;
  /** 0 unless the diagnosis finds an application without its leader. */
  readonly leaderlessSeconds: number;
}

/** Lists the elections periodically, for the metrics. It uses no watch, which would deliver every renewal. */
export class ElectionObserver implements Controller<Context['namespaces']> {
  /** Empty on a standby and after a failed list, so that old data raises no alert. */
  elections: readonly ElectionStatus[] = [];
  omitted = 0;
  readonly #context: Context;
  /** The counters outlast a failed list. */
  #known = new Map<string, ElectionStatus>();
  /** Earlier crashes are not counted, because the previous leader of the operator has counted them. */
  #startedAt = 0;
  /** How far the API server's clock was ahead of this replica's at the last list. */
  #skewMs = 0;

  constructor(context: Context) {
    this.#context = context;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, namespaces, monitor } = this.#context;
    this.#startedAt = clock.wall();
    while (!signal.aborted) {
      await monitor.reconcile('elections', () => this.reconcile(namespaces, signal));
      await pause(clock, ELECTIONS_INTERVAL_MS, signal);
    }
    this.elections = [];
    this.omitted = 0;
    this.#known.clear();
  }

  async reconcile(namespaces: Context['namespaces'], signal: AbortSignal): Promise<boolean> {
    const lists: (readonly ElectionStatus[] | undefined)[] = [];
    for (const namespace of namespaces) lists.push(await this.#list(namespace, signal));
    const all = lists.flatMap((list) => list ?? []);
    const isDone = !lists.includes(undefined);
    this.elections = withinLimits(all, this.#context.clock.wall());
    this.omitted = all.length - this.elections.length;
    if (isDone) this.#known.clear();
    for (const one of this.elections) this.#known.set(`${one.namespace}/${one.lease}`, one);
    return isDone;
  }

  /** Diagnoses each Lease as its page arrives, so that large Leases do not add up in memory. */
  async #list(
    namespace: string | undefined,
    signal: AbortSignal,
  ): Promise<readonly ElectionStatus[] | undefined> {
    const { clock, pods } = this.#context;
    const sentAt = clock.wall();
    const snapshot = new Snapshot([], sentAt + this.#skewMs);
    const indexed = new Map<string, NamespacePods>();
    const podsIn = (name: string): NamespacePods =>
      indexed.getOrInsertComputed(
        name,
        () => new NamespacePods(pods.inNamespace(name), snapshot.at),
      );
    const listed = await listLeases(
      this.#context,
      'read the elections',
      {
        namespace,
        selector: `!${ROLE_LABEL}`,
        fieldSelector: ELECTIONS_FIELD_SELECTOR,
      },
      (lease) => this.#statusOf(lease, snapshot, podsIn),
      signal,
    );
    if (listed?.serverTime !== undefined) {
      // The server read its clock at some moment during the list.
      const { serverTime } = listed;
      this.#skewMs = serverTime - Math.min(Math.max(serverTime, sentAt), clock.wall());
    }
    return listed?.leases;
  }

  #statusOf(
    stored: Lease,
    snapshot: Snapshot,
    podsIn: (namespace: string) => NamespacePods,
  ): ElectionStatus | undefined {
    const facts = factsOf(stored);
    // The operator's own election has metrics and alerts of its own.
    if (facts.kind !== 'election' || !facts.isOwn || facts.lease === ELECTION) return undefined;
    const { namespace, lease, transitions, last } = facts;
    const view = snapshot.view(facts);
    const pods = podsIn(namespace);
    const { since = snapshot.at } =
      diagnoseElection(view, pods).find(({ application }) => application) ?? {};
    const { crashes = 0, crashedAt } = this.#known.get(`${namespace}/${lease}`) ?? {};
    const isNew =
      last !== undefined && last.ended > (crashedAt ?? this.#startedAt) && hasCrashed(view, pods);
    return {
      namespace,
      lease,
      leader: view.state === 'led' ? leaderLabel(view.leader ?? '') : undefined,
      transitions,
      crashes: isNew ? crashes + 1 : crashes,
      crashedAt: isNew ? last.ended : crashedAt,
      leaderlessSeconds: Math.round((snapshot.at - since) / 1_000),
    };
  }
}

function leaderLabel(identity: string): string {
  const name = processNameOf(identity);
  return name.length > MAX_LEADER_LENGTH ? '(too long)' : name;
}

/** Drops idle elections first, and troubled ones last. One namespace cannot use up the limit of all. */
function withinLimits(all: readonly ElectionStatus[], now: number): ElectionStatus[] {
  const rank = ({ leaderlessSeconds, crashedAt = -Infinity, leader }: ElectionStatus): number => {
    if (leaderlessSeconds > 0) return 0;
    if (now - crashedAt < RECENT_CRASH_MS) return 1;
    return leader === undefined ? 3 : 2;
  };
  const counts = new Map<string, number>();
  return all
    .toSorted((a, b) => rank(a) - rank(b))
    .filter(({ namespace }) => {
      const count = (counts.get(namespace) ?? 0) + 1;
      counts.set(namespace, count);
      return count <= MAX_PER_NAMESPACE;
    })
    .slice(0, MAX_ELECTIONS);
}
