/** The hooks for metrics and spans that events cannot provide. A client has them only if somebody collects them. */
import type { Clock } from './clock.ts';
import type { LeaseholdEvent } from './events.ts';
import type { NamedValues } from './named-values.ts';

export type RunBeganEvent = Extract<LeaseholdEvent, { type: 'run-began' }>;
export type RunEndEvent = Extract<LeaseholdEvent, { type: 'run-ended' | 'run-failed' }>;

export interface Meters {
  /** By election: 1 while a candidate leads. */
  readonly leading: NamedValues;
  /** By shard set: how many shards a member owns. */
  readonly ownedShards?: NamedValues;
  /**
   * @param ranMs - not rounded, unlike that of the event. After a restart, the count of failures can be the same as
   *   before, so the documented alert detects a failure by the sum.
   */
  recordRun(event: RunEndEvent, ranMs: number): void;
}

export interface TracedHold {
  readonly name: string;
  readonly server: string | undefined;
  readonly acquiredAt: number;
  readonly entry: { readonly clock: Clock };
  /** Identifies the callback, also after a downgrade has replaced its hold. */
  readonly callbacks: object;
}

export interface Tracing {
  /** If the caller is in a trace, starts a span for each hold, and runs `work` inside the last. */
  inHolds<T>(holds: readonly TracedHold[], work: () => T): T;
  /** Ends the spans of holds that one event reports. The first hold gets a span even if `inHolds` has started none. */
  endHolds(holds: readonly TracedHold[], errorType?: 'LOST' | 'EXPIRED'): void;
  /** @param isRoot - whether the run starts a trace even if the caller is in one */
  startRun(event: RunBeganEvent, isRoot: boolean): RunSpan | undefined;
}

export interface RunSpan {
  /** Makes this span the parent of those that `work` starts. */
  run<T>(work: () => T): T;
  end(event: RunEndEvent): void;
}
