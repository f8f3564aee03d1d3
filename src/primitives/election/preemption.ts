import { publishedIn, resignRequest, termOf } from '../../protocol/election-lease.ts';
import type { Candidate } from '../../protocol/candidates.ts';
import { RESIGN_ANNOTATION, RESIGN_TO_ANNOTATION, type Lease } from '../../protocol/lease.ts';
import { REQUEST_FIELD_MANAGER } from '../../kube/lease/lease-api.ts';
import { isConflict } from '../../kube/outcome.ts';
import { listCandidates } from './observe.ts';
import type { ElectionSettings } from './options.ts';
import type { ElectionContext } from './local-candidate.ts';

/**
 * Asks a leader of lower priority to resign in favor of this candidate. Before asking, this candidate waits for the
 * duration `preemptAfter`. During that whole time, the leader must stay the same and this candidate must be eligible to
 * lead.
 */
export class Preemption {
  readonly #context: ElectionContext;
  readonly #settings: ElectionSettings;
  readonly #self: Candidate;
  #term: string | undefined;
  #since = 0;
  #notBefore = 0;
  #hasDeferred = false;
  #isRequesting = false;

  constructor(context: ElectionContext, settings: ElectionSettings, priority: number) {
    this.#context = context;
    this.#settings = settings;
    this.#self = { identity: settings.identity, priority };
  }

  /**
   * When to request the leader's resignation, on the monotonic clock. Infinity if no request should be sent.
   *
   * @param mayLeadFrom - the time from which this candidate may lead
   */
  dueAt(lease: Lease, mayLeadFrom: number): number {
    const now = this.#now;
    const term = `${lease.metadata.uid ?? ''} ${termOf(lease)} ${lease.spec?.acquireTime ?? ''}`;
    if (term !== this.#term) {
      this.#term = term;
      this.#since = now;
      this.#notBefore = now;
      this.#hasDeferred = false;
    }
    const { priority } = publishedIn(lease);
    // Never preempt a leader that has no priority. That leader may use another library, which does not support
    // preemption.
    if (priority === undefined || priority >= this.#self.priority) return Number.POSITIVE_INFINITY;
    if (this.#isRequesting || resignRequest(lease)) return Number.POSITIVE_INFINITY;
    return Math.max(
      this.#notBefore,
      Math.max(this.#since, mayLeadFrom) + this.#settings.preemptAfter,
    );
  }

  /** Tries once to request the leader's resignation. Never rejects. */
  async requestResignation(lease: Lease, signal: AbortSignal): Promise<void> {
    this.#isRequesting = true;
    try {
      // Let a candidate of higher priority ask the leader to resign first. Wait only once per term, because that
      // candidate may be unable to lead.
      if (!this.#hasDeferred && (await this.#isHigherPriorityListed())) {
        this.#hasDeferred = true;
        this.#notBefore = this.#now + 2 * this.#settings.retryPeriod;
      } else if (!signal.aborted) {
        await this.#writeRequest(lease);
      }
    } finally {
      this.#isRequesting = false;
    }
  }

  get #now(): number {
    return this.#context.deps.clock.now();
  }

  async #isHigherPriorityListed(): Promise<boolean> {
    const { api, name } = this.#context;
    try {
      const candidates = await listCandidates(api, name.lease);
      return candidates.some(({ priority }) => priority > this.#self.priority);
    } catch {
      // If the candidate list cannot be read, assume that no candidate has a higher priority. At worst, the leader
      // changes several times before the best candidate leads.
      return false;
    }
  }

  /**
   * Writes the request to resign by compare-and-swap. The request names the current term, so that a later leader
   * ignores it.
   */
  async #writeRequest(lease: Lease): Promise<void> {
    const { name, uid = '', resourceVersion = '' } = lease.metadata;
    const annotations = {
      [RESIGN_ANNOTATION]: termOf(lease),
      [RESIGN_TO_ANNOTATION]: this.#self.identity,
    };
    const outcome = await this.#context.api.patch(
      name,
      { metadata: { uid, resourceVersion, annotations } },
      { fieldManager: REQUEST_FIELD_MANAGER },
    );
    if (outcome.kind !== 'done') {
      // Retry with jitter, because the write may have conflicted with one of the periodic renewals.
      const wait = this.#settings.retryPeriod * (0.5 + this.#context.deps.random());
      this.#notBefore = this.#now + (isConflict(outcome) ? wait / 4 : wait);
      return;
    }
    const leader = lease.spec?.holderIdentity ?? '';
    const { priority } = this.#self;
    const election = this.#context.name.original;
    this.#context.deps.observe({ type: 'preempting', election, leader, priority });
  }
}
