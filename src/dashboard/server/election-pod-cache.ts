import { diagnoseElection, needsPodsSince } from '../../diagnosis/elections.ts';
import type { NamespacePods } from '../../diagnosis/namespace-pods.ts';
import { electionsNeedingPods, listNamespacePods } from '../../inspect/election-pods.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import type { ElectionView } from '../../inspect/views.ts';
import type { Requests } from '../../kube/transport/requests.ts';

/** A list is repeated at least this often if it has failed, or if the page shows a problem because of it. */
const RECHECK_MS = 300_000;
/** Loading the page repeats a list that is older than this. */
const RELOAD_MS = 60_000;

/**
 * Keeps the Pods that the diagnosis of elections needs. An election that was used once stays vacant for good, so the
 * lists back off: each lasts for as long as the vacancy had lasted before it.
 */
export class ElectionPodCache {
  readonly pods = new Map<string, NamespacePods>();
  readonly #requests: Requests;
  /** When the Pods of each namespace were last requested. */
  readonly #listedAt = new Map<string, number>();
  #isInvalidated = false;
  #isRefreshing = false;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  /** Makes the next refresh repeat all lists except recent ones. */
  invalidate(): void {
    this.#isInvalidated = true;
  }

  /** Repeats the lists that are due, one at a time. Never rejects. */
  async refresh(snapshot: Snapshot): Promise<void> {
    if (this.#isRefreshing) return;
    const { at } = snapshot;
    const needed = electionsNeedingPods(snapshot);
    for (const [namespace, listedAt] of this.#listedAt) {
      const isOutdated = this.#isInvalidated && at - listedAt > RELOAD_MS;
      if (isOutdated || !needed.has(namespace)) this.#listedAt.delete(namespace);
      if (!needed.has(namespace)) this.pods.delete(namespace);
    }
    this.#isInvalidated = false;
    this.#isRefreshing = true;
    for (const [namespace, elections] of needed) {
      if (!elections.some((election) => this.#isDue(election, at))) continue;
      const pods = await listNamespacePods(this.#requests, namespace, at);
      this.#listedAt.set(namespace, at);
      if (pods) this.pods.set(namespace, pods);
      else this.pods.delete(namespace);
    }
    this.#isRefreshing = false;
  }

  #isDue(election: ElectionView, now: number): boolean {
    const listedAt = this.#listedAt.get(election.namespace);
    if (listedAt === undefined) return true;
    const age = now - listedAt;
    if (age > listedAt - (needsPodsSince(election) ?? now)) return true;
    if (age < RECHECK_MS) return false;
    const pods = this.pods.get(election.namespace);
    return !pods || diagnoseElection(election, pods).some(({ application }) => application);
  }
}
