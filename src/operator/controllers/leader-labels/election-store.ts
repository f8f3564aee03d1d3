import { isMissing } from '../../../kube/outcome.ts';
import { statedDuration } from '../../../protocol/election-lease.ts';
import {
  ENABLED,
  HOLDER_PRINCIPAL_ANNOTATION,
  LEADER_LABEL_LABEL,
  ROLE_LABEL,
  type Lease,
} from '../../../protocol/lease.ts';
import { Store, keyOfName } from '../../cache/store.ts';
import type { Context } from '../../context.ts';
import { WorkQueue } from '../../work-queue.ts';

/**
 * Selects the election Leases for which the operator must label the leader's Pod. Each such Lease opts in with a label
 * of its own. The selector excludes sessions and locks.
 */
export const LABELED_ELECTIONS = `${LEADER_LABEL_LABEL}=${ENABLED},!${ROLE_LABEL}`;

/** The lease duration to assume if the Lease has none. It is the usual default of client-go's leader election. */
const FALLBACK_SECONDS = 15;
const RETRY_MS = 1_000;

interface CachedElection {
  readonly namespace: string;
  readonly name: string;
  /** The leader's identity. Empty if there is no leader, or if the leader has not renewed within the lease duration. */
  readonly holder: string;
  readonly principal: string | undefined;
  /** A fingerprint of the Lease that changes with every renewal. */
  readonly beat: string;
  /** The leader loses its Lease after this many milliseconds without a renewal. */
  readonly duration: number;
  /** When the operator first saw the latest renewal, by its own clock. */
  readonly since: number;
  /** Since when the election has had no leader, by the operator's clock. */
  readonly vacantSince: number | undefined;
}

/** The cached elections. An election whose leader has stopped renewing is stored without a holder. */
export class ElectionStore extends Store<CachedElection> {
  readonly #context: Pick<Context, 'apiOf' | 'clock' | 'monitor'>;
  /** A delaying queue of election keys. Each key becomes due when the leader of that election may have expired. */
  readonly #expiryChecks: WorkQueue<string>;

  constructor(context: Pick<Context, 'apiOf' | 'clock' | 'monitor'>) {
    super();
    this.#context = context;
    this.#expiryChecks = new WorkQueue(context, {
      controller: 'leader-expiry',
      namespaceOf: (key) => key.slice(0, key.indexOf('/')),
    });
  }

  /** Detects expired leaders until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#expiryChecks.run(signal, async ([key = '']) => {
      const isDone = await this.#check(key);
      this.#context.monitor.emit({ type: 'result', controller: 'leader-expiry', isDone });
    });
  }

  /** Converts a Lease into its cached form. Returns undefined if the Lease is malformed. */
  read(lease: Lease): CachedElection | undefined {
    const { namespace, name, uid = '', annotations = {} } = lease.metadata;
    if (typeof namespace !== 'string' || typeof name !== 'string') return undefined;
    const holder = lease.spec?.holderIdentity ?? '';
    const now = this.#context.clock.now();
    return {
      namespace,
      name,
      holder,
      principal: annotations[HOLDER_PRINCIPAL_ANNOTATION],
      beat: `${uid} ${holder} ${lease.spec?.renewTime ?? ''}`,
      duration: statedDuration(lease, FALLBACK_SECONDS),
      since: now,
      vacantSince: holder === '' ? now : undefined,
    };
  }

  namespaces(): Set<string> {
    return new Set([...this.all()].map(({ namespace }) => namespace));
  }

  override update(election: CachedElection, isAfterGap?: boolean): void {
    const key = keyOfName(election);
    const before = this.get(key);
    const isRenewed = before?.beat !== election.beat;
    // If the Lease was not renewed, keep the cached holder and times, so that an expired leader stays expired.
    const { holder, since, vacantSince } = isRenewed ? election : before;
    const vacant = holder === '' ? (before?.vacantSince ?? vacantSince) : undefined;
    super.update({ ...election, holder, since, vacantSince: vacant }, isAfterGap);
    // Schedule an expiry check. If an earlier check is pending, the queue keeps only the earlier check. That check then
    // schedules another check for the remaining time.
    if (holder !== '') this.#expiryChecks.addAfter(key, election.duration);
  }

  /** @returns false if the Lease could not be read */
  async #check(key: string): Promise<boolean> {
    const election = this.get(key);
    if (!election || election.holder === '') return true;
    const { namespace, name, beat, since, duration } = election;
    const left = since + duration - this.#context.clock.now();
    if (left > 0) {
      this.#expiryChecks.addAfter(key, left);
      return true;
    }
    // The cache may be stale, so read the Lease before treating its leader as expired.
    const read = await this.#context.apiOf(namespace).get(name);
    // Stop if the watch has delivered a renewal during the GET.
    if (this.get(key)?.beat !== beat) return true;
    if (read.kind !== 'done' && !isMissing(read)) {
      this.#expiryChecks.addAfter(key, RETRY_MS);
      return false;
    }
    const now = read.kind === 'done' && isLabeled(read.body) ? this.read(read.body) : undefined;
    if (!now) this.deleteKey(key);
    else if (now.beat !== beat) this.update(now);
    else super.update({ ...now, holder: '', vacantSince: now.since, since });
    return true;
  }
}

/** Whether the Lease matches {@link LABELED_ELECTIONS}. */
function isLabeled({ metadata: { labels = {} } }: Lease): boolean {
  return labels[LEADER_LABEL_LABEL] === ENABLED && labels[ROLE_LABEL] === undefined;
}
