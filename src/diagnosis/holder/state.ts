import type { Holder } from './holder.ts';
import type { Restart } from './restart.ts';

/**
 * What a viewer can tell about a holder or waiter. No client acts on it: see `session/liveness` for that.
 *
 * - `silent`: has missed a renewal. `overdue`: has not renewed for its TTL.
 * - `restarted`: has ended with a restart of its container, at least probably.
 * - `abandoned`: the process has given up this attempt.
 */
export type HolderState =
  'live' | 'silent' | 'overdue' | 'restarted' | 'revoked' | 'abandoned' | 'missing';

/** What a viewer has read of a holder's session. */
export interface SessionEvidence {
  readonly isRevoked: boolean;
  /** The age of the last renewal, by the API server's clock. */
  readonly renewedAgoMs: number;
  readonly silentAfterMs: number;
  readonly ttlMs: number;
  /** Whether the session lists the holder's attempt as abandoned. */
  readonly isAbandoned?: boolean;
  readonly restart?: Restart | undefined;
}

/** @param session - undefined if the session does not exist */
export function holderState(holder: Holder, session: SessionEvidence | undefined): HolderState {
  if (session?.isAbandoned) return 'abandoned';
  if (session?.isRevoked) return 'revoked';
  switch (holder.kind) {
    case 'process':
      if (!session) return 'missing';
      return session.restart ? 'restarted' : renewalState(session);
    case 'pod':
      // A Pod keeps its entry across restarts of its containers, and even if its session is missing.
      return 'live';
    case 'reservation':
      // Nobody renews the session, which shows only if its endless TTL was shortened.
      return session ? renewalState(session) : 'missing';
  }
}

function renewalState({ renewedAgoMs, silentAfterMs, ttlMs }: SessionEvidence): HolderState {
  if (renewedAgoMs > ttlMs) return 'overdue';
  return renewedAgoMs > silentAfterMs ? 'silent' : 'live';
}

/** The fields in which the JSON of a holder or waiter has its state. */
interface StateFields {
  readonly sessionState: 'live' | 'overdue' | 'blank' | 'missing';
  readonly silentSeconds?: number | null;
  readonly void?: boolean;
}

/** Returns the state that a view was made from. A view knows nothing of restarts. */
export function stateInView(view: StateFields, restart?: Restart): HolderState {
  const { sessionState, silentSeconds = null } = view;
  if (view.void) return 'abandoned';
  if (sessionState === 'blank') return 'revoked';
  if (sessionState === 'missing') return sessionState;
  if (restart) return 'restarted';
  return sessionState === 'live' && silentSeconds !== null ? 'silent' : sessionState;
}
