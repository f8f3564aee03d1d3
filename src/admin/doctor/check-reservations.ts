import { holderName } from '../../diagnosis/holder/name.ts';
import { revokeSession } from '../../diagnosis/remedies.ts';
import { Diagnosis } from '../../inspect/diagnosis.ts';
import type { LockFacts, SessionFacts } from '../../inspect/facts.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { commandText } from '../../cli-runtime/output/command-line.ts';
import { findingOf, type Finding } from './finding.ts';

/** Lists the reservations, because they never expire. One that has stalled a queue is a warning. */
export function checkReservations(snapshot: Snapshot): Finding[] {
  const diagnosis = new Diagnosis(snapshot);
  return snapshot.facts.flatMap((facts) => {
    if (facts.kind === 'session') return leftOver(facts, snapshot);
    return facts.kind === 'lock' ? reservations(facts, diagnosis) : [];
  });
}

function reservations(lock: LockFacts, diagnosis: Diagnosis): Finding[] {
  const { snapshot } = diagnosis;
  // `checkStuck` reports the first problem of a lock, if that needs attention.
  return diagnosis
    .ofLock(lock)
    .filter(
      ({ kind, severity }, index) => kind === 'reserved' && (severity === 'info' || index > 0),
    )
    .map((problem) =>
      findingOf('reservations', problem, snapshot.at, {
        lock: lock.name,
        owner: problem.entry && holderName(problem.entry.holder, 'table'),
        seconds: snapshot.age(problem.since),
      }),
    );
}

function leftOver(session: SessionFacts, snapshot: Snapshot): Finding[] {
  const { process, lease, namespace } = session;
  const reservation = snapshot.holderOf(session);
  if (reservation.kind !== 'reservation' || process === undefined) return [];
  const isHolder = snapshot.session(session).holds.length > 0;
  if (isHolder || snapshot.lockNamed(namespace, reservation.lock)?.unreadableHolders.length)
    return [];
  return [
    {
      check: 'reservations',
      level: 'info',
      message: `session ${lease} is left over from a reservation of ${reservation.owner}: it no longer holds lock ${reservation.lock}, as after a forced release or a restore`,
      remedy: `revoke it, so that the operator deletes it: ${commandText(revokeSession(lease, namespace).command)}`,
      data: { lock: reservation.lock, owner: reservation.owner, session: lease },
    },
  ];
}
