import type { Operation, ResourceName } from './messages.ts';

/** An operation as a protected resource saw it. Times are milliseconds on the demo's own clock. */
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
  /** The time of the turn's latest operation, if that was an accepted write while other workers were waiting. */
  handedOverAt: number | undefined;
}

/** A holder that was killed or frozen during its turn. */
export interface Interruption {
  readonly how: 'killed' | 'frozen';
  readonly worker: string;
  readonly resource: ResourceName;
  readonly at: number;
  /** The time until the next holder's first operation. Undefined until there is one. */
  recoveredMs: number | undefined;
}

/** The effects of recording one operation. */
export interface RecordResult {
  /** The turn that the operation started, if any. */
  readonly began: Turn | undefined;
  /** The time since the previous holder's last write, if that holder released the lock normally. */
  readonly handover: { readonly from: string; readonly ms: number } | undefined;
  readonly recovered: readonly Interruption[];
}

export interface Stats {
  readonly handoversMs: readonly number[];
  readonly interruptions: readonly Interruption[];
  readonly staleRefused: number;
  /** The number of turns whose holder still considered its lock valid after a later holder had started. */
  readonly overlaps: number;
  readonly operations: number;
}

/**
 * The operations that the protected resources received, in order. Results are computed only from these, so they do not
 * depend on trusting the locks.
 */
export class History {
  readonly #handoversMs: number[] = [];
  readonly #interruptions: Interruption[] = [];
  readonly #overlapping = new Set<string>();
  readonly #turns = new Map<ResourceName, OpenTurn>();
  readonly #counts = new Map<string, number>();
  #staleRefused = 0;
  #operations = 0;

  record(operation: ObservedOperation): RecordResult {
    const { at, resource, kind, worker, fence, valid, accepted, contended } = operation;
    this.#operations += 1;
    if (!accepted) this.#staleRefused += 1;
    const turn = this.#turns.get(resource);
    if (turn && this.#isOverlap(turn, operation)) {
      this.#overlapping.add(`${resource} ${worker} ${String(fence)}`);
    }
    // Assume that this is the turn's last operation, until another one arrives.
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

  /** Records that a worker was killed or frozen during its turn at this resource. */
  interrupt(stopped: Omit<Interruption, 'recoveredMs'>): void {
    this.#interruptions.push({ ...stopped, recoveredMs: undefined });
  }

  /** Whether a lock or leadership of this interrupted worker has not been taken over yet. */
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
    };
  }

  /** An overlap is an earlier holder whose lock still claims to be valid, or two holders with the same token. */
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
