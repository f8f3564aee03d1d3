import { pause } from '../../util/clock.ts';
import {
  publishedIn,
  released,
  renewed,
  resignRequest,
  withPublished,
  withStood,
  type Published,
  type ResignRequest,
} from '../../protocol/election-lease.ts';
import type { TermEnding } from '../../protocol/last-term.ts';
import { microTime, type Lease } from '../../protocol/lease.ts';
import { compareAndSwap } from '../../kube/lease/compare-and-swap.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import { Trouble } from '../../kube/lease/trouble.ts';
import { Tenure, type Loss } from '../../session/tenure.ts';
import type { OwnCandidate } from './own-candidate.ts';
import type { Won } from './campaign.ts';

interface TermLeaseOwner {
  /** The Lease contains a request to this leader to resign. Called again with each renewal. */
  onRequest(request: ResignRequest): void;
  onLost(loss: Loss): void;
}

/** A published value that the API server has not stored yet. */
interface Publication extends PromiseWithResolvers<void> {
  readonly value: string | undefined;
}

/**
 * The Lease of one term: renews it with what the leader publishes, and releases it. After the term it tells since when
 * the Lease has been as this process left it.
 */
export class TermLease {
  /** Whether the work of the term has ended, so that nobody leads although the Lease may name this process. */
  workHasEnded = false;
  readonly #candidate: OwnCandidate;
  readonly #tenure: Tenure;
  readonly #acquireTime: string;
  #published: Published;
  /** The oldest first. */
  readonly #publications: Publication[] = [];
  /** When each write that may be stored was sent, by its renewTime: the last confirmed one, and later ones. */
  readonly #writes: Map<string, number>;

  constructor(candidate: OwnCandidate, { lease, sentAt }: Won, owner: TermLeaseOwner) {
    const { context, settings } = candidate;
    const { clock, observe } = context.parts;
    const { leaseSeconds, leaseDuration, renewDeadline, retryPeriod } = settings;
    this.#candidate = candidate;
    this.#acquireTime = lease.spec?.acquireTime ?? '';
    this.#published = publishedIn(lease);
    this.#writes = new Map([[lease.spec?.renewTime ?? '', sentAt]]);
    const times = {
      ttl: leaseDuration,
      margin: leaseDuration - renewDeadline,
      renewEvery: retryPeriod,
      retryEvery: retryPeriod / 2,
    };
    this.#tenure = new Tenure(
      {
        api: this.#noting(new Trouble(context, context.name.lease).ofHeartbeat()),
        clock,
        times,
        owner: {
          isMine: (read) => this.#isMine(read) && !read.spec?.strategy,
          renewal: (read, renewTime) => {
            const request = resignRequest(read);
            if (request) owner.onRequest(request);
            return withPublished(renewed(read, leaseSeconds, renewTime), this.#published);
          },
          onRenewed: (stored) => this.#onRenewed(stored),
          onWarning: (until) => {
            const election = context.name.original;
            observe({ type: 'leadership-warning', election, validForMs: until - clock.now() });
          },
          onLost: (loss) => {
            // A term that has expired is still in the Lease: a supervisor may have to release it.
            if (loss.reason !== 'expired') this.#endAnnouncement();
            owner.onLost(loss);
          },
        },
      },
      lease,
      sentAt,
    );
  }

  start(): void {
    const { announcer, name } = this.#candidate.context;
    const { identity } = this.#candidate.settings;
    // Announced again: another write may have been announced since the one that won.
    announcer.termBegan({ election: name.lease, identity, acquireTime: this.#acquireTime });
    announcer.seen?.(name.lease, this.#tenure.lease);
    this.#tenure.start();
  }

  get valid(): boolean {
    return this.#tenure.valid;
  }

  get validUntil(): number {
    return this.#tenure.validUntil;
  }

  /** Resolves when the API server has stored this value or a later one. */
  async publish(value: string | undefined): Promise<void> {
    const stored: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#published = { ...this.#published, value };
    this.#publications.push({ value, ...stored });
    void this.#tenure.renewNow();
    await stored.promise;
  }

  refusePublications(error: Error): void {
    for (const { reject } of this.#publications.splice(0)) reject(error);
  }

  /** Stops renewing, and leaves the Lease as it is. */
  end(): Promise<void> {
    return this.#tenure.end();
  }

  /**
   * Stops renewing and releases the Lease, as long as it is in this term. Tries until the term would have expired.
   *
   * @param stoodFor - for how many milliseconds this process was a candidate, if it does not stand again
   * @returns whether the Lease is known to be out of this term; false also if it was deleted
   */
  async release(transferTo: string | undefined, stoodFor: number | undefined): Promise<boolean> {
    const { api, name, parts } = this.#candidate.context;
    const { clock } = parts;
    // Whether or not the release arrives, others come first.
    this.#writes.clear();
    await this.#tenure.end();
    const { retryPeriod } = this.#candidate.settings;
    const workshop = {
      api: { ...api, get: (lease: string) => api.get(lease, this.#tenure.limits()) },
      clock,
      patience: retryPeriod / 4,
    };
    const releaseSoon = (known?: { readonly lease: Lease }) =>
      compareAndSwap(workshop, name.lease, known, (lease) => {
        if (!lease) return { result: 'deleted' };
        // Changed by this release, whose answer was lost, or by another candidate.
        if (!this.#isMine(lease)) return { result: 'released' };
        const ending = this.#ending(lease, stoodFor !== undefined);
        const free = released(lease, microTime(clock.wall()), ending, transferTo);
        const next = stoodFor === undefined ? free : withStood(free, stoodFor);
        return { write: () => api.replace(next, this.#tenure.limits()), done: () => 'released' };
      }).catch(() => 'expires');
    let outcome = await releaseSoon({ lease: this.#tenure.lease });
    // Nobody leads until then. So it tries again after any refusal, and sooner than a busy server asks for.
    while (outcome === 'expires' && clock.now() < this.#tenure.validUntil) {
      await pause(clock, workshop.patience);
      outcome = await releaseSoon();
    }
    if (outcome !== 'expires') this.#endAnnouncement();
    return outcome === 'released';
  }

  /**
   * Since when the Lease has not been renewed, if it is as this process left it; minus infinity if the work has ended
   * as well, as nobody leads then. Undefined if another process has written it, and if others come first because this
   * leader resigned or was asked to.
   */
  quietSince(lease: Lease): number | undefined {
    // Another leader was seen. It may still lead if a restore of etcd brings this Lease back.
    if (!this.#isMine(lease)) this.#writes.clear();
    const sentAt = this.#writes.get(lease.spec?.renewTime ?? '');
    if (sentAt === undefined || resignRequest(lease)) return undefined;
    return this.workHasEnded ? Number.NEGATIVE_INFINITY : sentAt;
  }

  #ending(lease: Lease, isLast: boolean): TermEnding {
    if (isLast) return 'stopped';
    if (this.#candidate.healthProblem !== undefined) return 'unhealthy';
    return resignRequest(lease) ? 'asked' : 'resigned';
  }

  /** Whether the Lease is in this term. The identity alone is no proof: two processes may share one by mistake. */
  #isMine({ metadata, spec }: Lease): boolean {
    return (
      metadata.uid === this.#tenure.lease.metadata.uid &&
      spec?.holderIdentity === this.#candidate.settings.identity &&
      spec.acquireTime === this.#acquireTime
    );
  }

  /** The API for renewals: notes when each is sent. */
  #noting(api: LeaseApi): LeaseApi {
    const replace: LeaseApi['replace'] = (lease, limits) => {
      this.#writes.set(lease.spec?.renewTime ?? '', this.#candidate.context.parts.clock.now());
      return api.replace(lease, limits);
    };
    return { ...api, replace };
  }

  #onRenewed(lease: Lease): void {
    const { announcer, name } = this.#candidate.context;
    const { renewTime } = lease.spec ?? {};
    // Earlier writes cannot take effect any more.
    for (const earlier of this.#writes.keys()) {
      if (earlier === renewTime) break;
      this.#writes.delete(earlier);
    }
    announcer.seen?.(name.lease, lease);
    const { value } = publishedIn(lease);
    const latest = this.#publications.findLastIndex((publication) => publication.value === value);
    for (const { resolve } of this.#publications.splice(0, latest + 1)) resolve();
  }

  #endAnnouncement(): void {
    const { announcer, name } = this.#candidate.context;
    announcer.termEnded(name.lease, this.#acquireTime);
  }
}
