import { isFree, statedDuration } from '../../protocol/election-lease.ts';
import type { Lease } from '../../protocol/lease.ts';
import type { ElectionSettings } from './options.ts';

interface SeenTerm {
  readonly uid: string | undefined;
  readonly leader: string;
  readonly durationMs: number;
}

/**
 * Remembers the term of another leader across the deletion of its Lease, as by a GitOps prune. That leader notices the
 * deletion only at its next renewal, so a missing or recreated Lease does not show that the term has ended.
 */
export class DeletedTerm {
  readonly #settings: ElectionSettings;
  #seen: SeenTerm | undefined;
  /** When each leader whose Lease was deleted has certainly stopped, by its identity. */
  readonly #endsAt = new Map<string, number>();

  constructor(settings: ElectionSettings) {
    this.#settings = settings;
  }

  /** Records a state of the Lease. Returns when all terms of deleted Leases have ended, on the monotonic clock. */
  endsAt(lease: Lease | undefined, now: number): number {
    const seen = this.#seen;
    // Count from now and not from the last seen renewal, because the watch may have missed renewals.
    if (seen && seen.uid !== lease?.metadata.uid)
      this.#endsAt.set(seen.leader, now + seen.durationMs);
    this.#seen = this.#termIn(lease);
    for (const [leader, endsAt] of this.#endsAt) {
      // A candidate begins a new term only after its previous term has ended.
      if (leader === this.#seen?.leader || endsAt <= now) this.#endsAt.delete(leader);
    }
    return Math.max(-Infinity, ...this.#endsAt.values());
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
    return { uid: lease.metadata.uid, leader, durationMs };
  }
}
