import { holderName } from '../../../diagnosis/holder/name.ts';
import { removeSession } from '../../../diagnosis/holder/remedy.ts';
import { Diagnosis } from '../../../inspect/diagnosis.ts';
import type { LockFacts, SessionFacts } from '../../../inspect/facts.ts';
import type { Restarts } from '../../../inspect/restarts.ts';
import type { Snapshot } from '../../../inspect/snapshot.ts';
import { commandText } from '../../../cli-runtime/output/command-line.ts';
import { findingOf, type Finding } from './finding.ts';
import { assignProblems } from './problem-checks.ts';

/** Lists the reservations, because they never expire. One that has stalled a queue is a warning. */
export function checkReservations(snapshot: Snapshot, restarts?: Restarts): Finding[] {
  const diagnosis = new Diagnosis(snapshot, restarts);
  return snapshot.facts.flatMap((facts) => {
    if (facts.kind === 'session') return leftOver(facts, snapshot);
    return facts.kind === 'lock' ? reservations(facts, diagnosis) : [];
  });
}

function reservations(lock: LockFacts, diagnosis: Diagnosis): Finding[] {
  const { snapshot } = diagnosis;
  return assignProblems(lock, diagnosis).flatMap(({ problem, check }) => {
    if (check !== 'reservations') return [];
    const holder = 'entry' in problem ? problem.entry.holder : undefined;
    return findingOf(check, problem, snapshot.at, {
      lock: lock.name,
      owner: holder && holderName(holder, 'table'),
      seconds: snapshot.age(problem.since),
    });
  });
}

function leftOver(session: SessionFacts, snapshot: Snapshot): Finding[] {
  const { process, lease, namespace } = session;
  const reservation = snapshot.holderOf(session);
  if (reservation.kind !== 'reservation' || process === undefined) return [];
  const { lock, owner, edit } = reservation;
  const isHolder = snapshot.session(session).holds.length > 0;
  if (isHolder || (lock && snapshot.lockNamed(namespace, lock)?.unreadableHolders.length))
    return [];
  const how = edit === 'role-label' ? 'delete it' : 'revoke it, so that the operator deletes it';
  return [
    {
      check: 'reservations',
      level: 'info',
      message: `session ${lease} is left over from a reservation of ${owner}: it no longer holds ${lock ? `lock ${lock}` : 'a lock'}, as after a forced release or a restore`,
      remedy: `${how}: ${commandText(removeSession(reservation, namespace))}`,
      data: { lock, owner, session: lease },
    },
  ];
}
