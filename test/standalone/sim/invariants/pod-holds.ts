import type { Entry } from '../../../../src/protocol/entry.ts';
import { recordIn, type LockRecord } from '../../../../src/protocol/record.ts';
import type { Grant, GrantChecker } from './claims.ts';
import type { MarginChecker } from './margins.ts';
import type { Write } from './records.ts';
import { Violation } from './violation.ts';

/** The namespace of all locks that Pods request. */
export const LOCK_NAMESPACE = 'default';
const FENCE_SCALE = 65_536n;

/** The true state of a Pod that requests a lock, regardless of what the API server shows. */
export interface CheckedPod {
  readonly name: string;
  readonly uid: string;
  /** The lock that the Pod requests. Undefined after its label was edited. */
  readonly lock: string | undefined;
  readonly beside: Grant['beside'];
  /** Whether the Pod's ServiceAccount may use the lock. */
  readonly isAllowed: boolean;
  /** Whether the Pod is gated, and can still start. */
  readonly isWaiting: boolean;
  /** Whether the Pod has stopped for good, or has reached its `until` or `at-most`. */
  readonly isHoldOver: boolean;
}

/** Checks the entries and the ungating of Pods. An ungated Pod is then checked like any other holder. */
export class PodHoldChecker {
  /** While true, Pods must be served in order of creation, and each Pod must be in one lock only. */
  isFaultFree = true;
  readonly #grants: GrantChecker;
  readonly #margins: MarginChecker;
  /** By uid, in order of creation. */
  readonly #pods = new Map<string, CheckedPod>();
  /** The current locks in {@link LOCK_NAMESPACE}, by name. */
  readonly #records = new Map<string, LockRecord>();
  readonly #claims = new Set<Grant>();

  constructor(grants: GrantChecker, margins: MarginChecker) {
    this.#grants = grants;
    this.#margins = margins;
  }

  add(pod: CheckedPod): void {
    this.#pods.set(pod.uid, pod);
  }

  /** Returns the Pods that have an entry in this lock. */
  podsIn(lock: string, role: 'holders' | 'queue'): CheckedPod[] {
    return (this.#records.get(lock)?.[role] ?? []).flatMap((entry) => this.#podOf(entry) ?? []);
  }

  /**
   * Must be called for each write of a lock in {@link LOCK_NAMESPACE}.
   *
   * @throws Violation `dropped`, `queued-twice`, `ungranted`
   */
  wrote(lock: string, lease: Write['after']): void {
    const before = this.#records.get(lock);
    const after = recordIn(lease);
    if (after) this.#records.set(lock, after);
    else this.#records.delete(lock);
    this.#endClaims();

    const left = new Set(entriesOf(after).map(({ id }) => id));
    for (const entry of entriesOf(before).filter(({ id }) => !left.has(id))) {
      const pod = this.#podOf(entry);
      const isNeeded = before?.holders.includes(entry) ? !pod?.isHoldOver : pod?.isWaiting;
      if (pod && isNeeded) throw new Violation('dropped', `${lock}: Pod ${pod.name}`);
    }
    const records = this.isFaultFree ? [...this.#records.values()] : [after];
    const seen = new Set<CheckedPod>();
    for (const pod of records.flatMap(entriesOf).flatMap((entry) => this.#podOf(entry) ?? [])) {
      if (seen.has(pod)) throw new Violation('queued-twice', `${lock}: Pod ${pod.name}`);
      if (!pod.isAllowed) throw new Violation('ungranted', `${lock}: Pod ${pod.name} is forbidden`);
      seen.add(pod);
    }
  }

  /**
   * Must be called when a Pod loses its gate.
   *
   * @throws Violation `ungranted`, `queue-order`, `fence`, `overlap`, `margin`
   */
  ungated(pod: CheckedPod, token: bigint): void {
    const held = [...this.#records].flatMap(([name, { holders, version }]) =>
      holders
        .filter((entry) => this.#podOf(entry) === pod)
        .map(({ fence = version }) => ({ name, fence: fence * FENCE_SCALE })),
    );
    if (held.length === 0) throw new Violation('ungranted', `Pod ${pod.name} holds no lock`);
    if (this.isFaultFree) this.#checkOrder(pod);
    for (const { name, fence } of held) {
      const claim = {
        name,
        who: `Pod ${pod.name} (${token})`,
        // After an edit of its label, a Pod may hold two locks. Its token then belongs to only one of them.
        fence: held.length === 1 ? token : fence,
        isRelied: () => !pod.isHoldOver,
        isStolen: false,
        ...(pod.beside && { beside: pod.beside }),
      };
      this.#claims.add(claim);
      this.#grants.granted(claim);
      this.#margins.started(claim, claim.isRelied);
    }
  }

  #checkOrder(pod: CheckedPod): void {
    if (pod.lock === undefined) return;
    const holders = this.podsIn(pod.lock, 'holders');
    for (const older of this.#pods.values()) {
      if (older === pod) return;
      const isPassed = older.isWaiting && older.isAllowed && !holders.includes(older);
      if (older.lock !== pod.lock || !isPassed) continue;
      throw new Violation('queue-order', `${pod.lock}: Pod ${pod.name} before Pod ${older.name}`);
    }
  }

  #endClaims(): void {
    for (const claim of this.#claims) {
      if (claim.isRelied()) continue;
      this.#claims.delete(claim);
      this.#grants.ended(claim);
    }
  }

  #podOf({ text }: Entry): CheckedPod | undefined {
    return this.#pods.get(/ pod=(\S+)/.exec(text)?.[1] ?? '');
  }
}

function entriesOf(record: LockRecord | undefined): Entry[] {
  return [...(record?.holders ?? []), ...(record?.queue ?? [])];
}
