import type { Operation, ResourceName } from './messages.ts';

/** An operation that a protected resource has received. Times are milliseconds on the demo's own clock. */
export interface ObservedOperation extends Pick<
  Operation,
  'resource' | 'kind' | 'fence' | 'valid'
> {
  readonly at: number;
  readonly worker: string;
  readonly accepted: boolean;
  /** Whether another worker was waiting for the lock. */
  readonly contended: boolean;
}

/** One holder's use of a resource: all operations with the same fencing token. */
export interface Turn {
  readonly worker: string;
  readonly fence: bigint;
  readonly from: number;
}

interface OpenTurn extends Turn {
  /**
   * The start time for measuring the next handover. It is the time of the holder's latest operation. Set only if that
   * operation was an accepted write while other workers were waiting.
   */
  handedOverAt: number | undefined;
}

/** A worker that was killed or frozen while it held the lock or was the leader. */
export interface Interruption {
  readonly how: 'killed' | 'frozen';
  readonly worker: string;
  readonly resource: ResourceName;
  readonly at: number;
  /** The time from the fault until the next holder's first operation. Undefined until that operation arrives. */
  recoveredMs: number | undefined;
}

/** The effects of recording one operation. */
export interface RecordResult {
  /** Set if this was the first operation of a new holder. */
  readonly began: Turn | undefined;
  /** The time since the previous holder's last write, if that holder released the lock normally. */
  readonly handover: { readonly from: string; readonly ms: number } | undefined;
  readonly recovered: readonly Interruption[];
}

export interface Stats {
  readonly handoversMs: readonly number[];
  readonly interruptions: readonly Interruption[];
  readonly staleRefused: number;
  /** The number of times that a holder still considered its lock valid after a later holder had started. */
  readonly overlaps: number;
  readonly operations: number;
  /** The number of Pods that have started under the Pod lock. */
  readonly podRuns: number;
  /** The number of these Pods that started while another one was running. */
  readonly podOverlaps: number;
}

/**
 * A log of the operations that the protected resources received, and of the Pods that the simulated kubelet ran. The
 * demo's statistics come only from this log, and not from the lock itself. So a broken lock would show up in the
 * statistics.
 */
export class History {
  readonly #handoversMs: number[] = [];
  readonly #interruptions: Interruption[] = [];
  readonly #overlapping = new Set<string>();
  readonly #turns = new Map<ResourceName, OpenTurn>();
  readonly #counts = new Map<string, number>();
  readonly #runningPods = new Set<string>();
  #staleRefused = 0;
  #operations = 0;
  #podRuns = 0;
  #podOverlaps = 0;

  record(operation: ObservedOperation): RecordResult {
    const { at, resource, kind, worker, fence, valid, accepted, contended } = operation;
    this.#operations += 1;
    if (!accepted) this.#staleRefused += 1;
    const turn = this.#turns.get(resource);
    if (turn && this.#isOverlap(turn, operation)) {
      this.#overlapping.add(`${resource} ${worker} ${fence}`);
    }
    // Any operation may be the holder's last, so always record the time. The next operation overwrites this value.
    const handedOverAt = kind === 'write' && accepted && contended && valid ? at : undefined;
    if (turn && (fence < turn.fence || (fence === turn.fence && worker === turn.worker))) {
      if (accepted) turn.handedOverAt = handedOverAt;
      return { began: undefined, handover: undefined, recovered: [] };
    }
    const began: OpenTurn = { worker, fence, from: at, handedOverAt };
    this.#turns.set(resource, began);
    if (resource === 'account') this.#counts.set(worker, this.turnsOf(worker) + 1);
    const recovered = this.#recover(operation);
    const releasedAt = recovered.length > 0 ? undefined : turn?.handedOverAt;
    if (!turn || releasedAt === undefined || turn.worker === worker) {
      return { began, handover: undefined, recovered };
    }
    const ms = at - releasedAt;
    if (resource === 'account') this.#handoversMs.push(ms);
    return { began, handover: { from: turn.worker, ms }, recovered };
  }

  podStarted(pod: string): void {
    this.#podRuns += 1;
    if (this.#runningPods.size > 0) this.#podOverlaps += 1;
    this.#runningPods.add(pod);
  }

  podEnded(pod: string): void {
    this.#runningPods.delete(pod);
  }

  /** Records that a worker was killed or frozen while it had exclusive access to the resource. */
  interrupt(stopped: Omit<Interruption, 'recoveredMs'>): void {
    this.#interruptions.push({ ...stopped, recoveredMs: undefined });
  }

  /** Whether this worker was killed or frozen, and no other worker has taken over its lock or leadership yet. */
  awaitsTakeover(worker: string): boolean {
    return this.#interruptions.some(
      (one) => one.worker === worker && one.recoveredMs === undefined,
    );
  }

  turnAt(resource: ResourceName): Turn | undefined {
    return this.#turns.get(resource);
  }

  turnsOf(worker: string): number {
    return this.#counts.get(worker) ?? 0;
  }

  stats(): Stats {
    return {
      handoversMs: [...this.#handoversMs],
      interruptions: this.#interruptions.map((interruption) => ({ ...interruption })),
      staleRefused: this.#staleRefused,
      overlaps: this.#overlapping.size,
      operations: this.#operations,
      podRuns: this.#podRuns,
      podOverlaps: this.#podOverlaps,
    };
  }

  /**
   * Whether the operation shows two holders at once. That is the case if an earlier holder still considers its lock
   * valid, or if two workers have the same fencing token.
   */
  #isOverlap(turn: Turn, { fence, valid, worker }: ObservedOperation): boolean {
    if (fence === turn.fence) return worker !== turn.worker;
    return valid && fence < turn.fence;
  }

  #recover({ at, resource, worker }: ObservedOperation): Interruption[] {
    const recovered = this.#interruptions.filter(
      (one) => one.resource === resource && one.worker !== worker && one.recoveredMs === undefined,
    );
    for (const interruption of recovered) interruption.recoveredMs = at - interruption.at;
    return recovered;
  }
}
