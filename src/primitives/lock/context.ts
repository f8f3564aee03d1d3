import type { Mode } from '../../protocol/mode.ts';
import type { LeaseName } from '../../protocol/lease-name.ts';
import type { Parts } from '../../util/parts.ts';
import type { StatusReader } from '../../protocol/status.ts';
import type { Works } from '../../util/works.ts';
import type { Attempt } from '../../session/session.ts';
import type { Sessions } from '../../session/sessions.ts';
import type { Deaths } from '../../session/deaths.ts';
import type { LeaseApi } from '../../kube/lease/lease-api.ts';
import type { LeaseView } from '../../kube/lease/lease-view.ts';

export type { Attempt };

/** How many held locks a process watches. A watch takes memory in the API server, and saves a conflict. */
export const MOST_HOLD_WATCHES = 100;

/** What the locks of one namespace share. */
export interface LockContext {
  readonly api: LeaseApi;
  readonly parts: Parts;
  readonly sessions: Sessions;
  readonly deaths: Deaths;
  /** How many more held locks this process may watch. */
  readonly holdWatches: { left: number };
  readonly works: Works;
  readonly status: StatusReader;
  /** Deadlocks that a warning was given of. */
  readonly toldDeadlocks: Set<string>;
}

export interface HoldSpec {
  readonly mode: Mode;
  /** Of a semaphore: so many permits, of so many. Each caller says how many it wants. */
  readonly weight?: number;
  readonly of?: number;
  /** Seconds for which it stays taken after the death of this process. */
  readonly lockDelay?: number | undefined;
  /** What else its entry says: `key=value` pairs, parted by single spaces. */
  readonly more?: string;
}

/** One lock as this process sees it, and wants to hold it. */
export interface LockTarget {
  readonly context: LockContext;
  readonly name: LeaseName;
  readonly spec: HoldSpec;
  readonly view: LeaseView;
}

/** The answer to an attempt that succeeded: the record names it as a holder. */
export interface Grant {
  readonly attempt: Attempt;
  /** The resourceVersion that the fencing token is made of. */
  readonly version: bigint;
  readonly how: 'created' | 'granted';
}
