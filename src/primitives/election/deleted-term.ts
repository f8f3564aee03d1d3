import { isFree, statedDuration } from '../../protocol/election-lease.ts';
import { lastTerm } from '../../protocol/last-term.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { ElectionSettings } from './options.ts';

interface SeenTerm {
  readonly uid: string | undefined;
  readonly leader: string;
  /** The `acquireTime`, as Unix time in ms. */
  readonly since: number;
  readonly durationMs: number;
}

type OnDeleted = (leader: string, waitMs: number) => void;

/**
 * Remembers the term of another leader across the deletion of its Lease, as by a GitOps prune. That leader notices the
 * deletion only at its next renewal, so a missing or recreated Lease does not show that the term has ended.
 */
export class DeletedTerm {
  readonly #settings: ElectionSettings;
  readonly #onDeleted: OnDeleted;
  #seen: SeenTerm | undefined;
  /** When each leader whose Lease was deleted has certainly stopped, by its identity. */
  readonly #deleted = new Map<string, { readonly since: number; readonly endsAt: number }>();

  constructor(settings: ElectionSettings, onDeleted: OnDeleted) {
    this.#onDeleted = onDeleted;
    this.#settings = settings;
  }

  /** Records a state of the Lease. Returns when all terms of deleted Leases have ended, on the monotonic clock. */
  endsAt(lease: Lease | undefined, now: number): number {
    const seen = this.#seen;
    const isDeleted = seen !== undefined && seen.uid !== lease?.metadata.uid;
    // Count from now and not from the last seen renewal, because the watch may have missed renewals.
    if (isDeleted)
      this.#deleted.set(seen.leader, { since: seen.since, endsAt: now + seen.durationMs });
    this.#seen = this.#termIn(lease);
    for (const [leader, { since, endsAt }] of this.#deleted) {
      const last = lease && lastTerm(lease);
      const hasEnded = last?.leader === leader && last.since === since;
      // A candidate begins a new term only after its previous term has ended.
      if (leader === this.#seen?.leader || hasEnded || endsAt <= now) this.#deleted.delete(leader);
    }
    if (isDeleted && this.#deleted.has(seen.leader)) this.#onDeleted(seen.leader, seen.durationMs);
    return Math.max(-Infinity, ...[...this.#deleted.values()].map(({ endsAt }) => endsAt));
  }

  /** Forgets the previous leader, because this process has taken over from it. */
  onOwnTerm(): void {
    this.#seen = undefined;
  }

  #termIn(lease: Lease | undefined): SeenTerm | undefined {
    const { identity, leaseSeconds, leaseDuration } = this.#settings;
    const leader = lease?.spec?.holderIdentity;
    if (!lease || isFree(lease) || !leader || leader === identity) return undefined;
    const durationMs = Math.max(leaseDuration, statedDuration(lease, leaseSeconds));
    const since = Date.parse(lease.spec?.acquireTime ?? '');
    return { uid: lease.metadata.uid, leader, since, durationMs };
  }
}
