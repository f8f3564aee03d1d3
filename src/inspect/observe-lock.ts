import { holderOfEntry, type Holder } from '../diagnosis/holder/holder.ts';
import { holderState } from '../diagnosis/holder/state.ts';
import type { HolderEvidence } from '../diagnosis/holder/verdict.ts';
import type { ObservedEntry, ObservedLock } from '../diagnosis/locks/observed-lock.ts';
import { REACTION_MS } from '../diagnosis/locks/stall.ts';
import type { Entry } from '../protocol/entry.ts';
import type { LockFacts, SessionFacts } from './facts.ts';
import type { Restarts } from './restarts.ts';
import type { Snapshot } from './snapshot.ts';

/** Joins a lock with its sessions, as input for the diagnosis. */
export function observeLock(
  snapshot: Snapshot,
  facts: LockFacts,
  restarts?: Restarts,
): ObservedLock {
  const { namespace, holders, queue, served } = facts;
  const observe = (entry: Entry, heldLock?: string): ObservedEntry => {
    const view = snapshot.entry(namespace, entry, undefined, heldLock);
    const { process, pod, reservation, editedReservation, ttlSeconds: sessionTtl } = view;
    const holder = holderOfEntry(entry, { process, pod, reservation, editedReservation });
    const session = snapshot.sessionOf(namespace, entry);
    const restart = restarts?.get(entry.session);
    const evidence = session && {
      ...snapshot.evidence(session, sessionTtl),
      isAbandoned: view.void,
      restart,
    };
    const state = holderState(holder, evidence);
    return { ...entry, holder, state, restart, renewedAt: session?.renewedAt, sessionTtl };
  };
  const changes = [facts.grantedAt, queue[0]?.since, ...holders.map(({ since }) => since)].filter(
    (time) => time !== undefined,
  );
  return {
    ...facts,
    server: served?.server,
    holders: holders.map((entry) => observe(entry, facts.lease)),
    queue: queue.map((entry) => observe(entry)),
    beyondQueue: served
      ? served.waiting - queue.length
      : snapshot.podLocks.beyondQueue(facts).length,
    pods: snapshot.podLocks.stateOf(facts),
    probableHolder: probableHolder(snapshot, facts),
    movedAt: changes.length === 0 ? undefined : Math.max(...changes),
  };
}

/** Like {@link observeLock}, for a session on its own. */
export function observeSession(
  snapshot: Snapshot,
  session: SessionFacts,
  restarts?: Restarts,
): HolderEvidence {
  const { lease, renewedAt, ttlSeconds: sessionTtl } = session;
  const restart = restarts?.get(lease);
  const evidence = { ...snapshot.evidence(session, sessionTtl), restart };
  const state = holderState(snapshot.holderOf(session), evidence);
  return { state, restart, renewedAt, sessionTtl };
}

function probableHolder(snapshot: Snapshot, facts: LockFacts): Holder | undefined {
  const [attempt] = facts.unreadableHolders;
  if (attempt === undefined) return undefined;
  const probable = snapshot.lock(facts).probableHolders.find((one) => one.attempt === attempt);
  const session = probable && snapshot.sessionNamed(facts.namespace, probable.session);
  return session && snapshot.isLive(session) ? snapshot.holderOf(session) : undefined;
}

/** Returns the sessions of holders that have kept a waiter waiting for a while. Their Pods are worth reading. */
export function blockingSessions(snapshot: Snapshot): SessionFacts[] {
  return snapshot.facts.flatMap((facts) => {
    if (facts.kind !== 'lock') return [];
    const since = facts.queue[0]?.since;
    if (since === undefined || snapshot.at - since < REACTION_MS) return [];
    return facts.holders.flatMap((one) => snapshot.sessionOf(facts.namespace, one) ?? []);
  });
}
