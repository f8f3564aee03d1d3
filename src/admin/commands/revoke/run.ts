import { runsClient, type Holder } from '../../../diagnosis/holder/holder.ts';
import { holderName } from '../../../diagnosis/holder/name.ts';
import { textOf } from '../../../util/errors.ts';
import { NAME_ANNOTATION, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { lockDelayOf } from '../../../protocol/lock-delay.ts';
import { podOfEntry, type EntryPod } from '../../../protocol/pod-lock/entry.ts';
import { deletePodAdvice } from '../../output/pod-advice.ts';
import {
  deleteRevokedSession,
  locksOf,
  revoke,
  settleLocks,
  type SettledLock,
} from '../../../session/revoke.ts';
import {
  observationTime,
  observeSession,
  readSession,
  type PresentSession,
} from '../../../session/liveness/session-state.ts';
import { EXIT } from '../../../cli-runtime/exit-codes.ts';
import { listed } from '../../../cli-runtime/output/text.ts';
import { isSilent, sessionHolder } from '../../repair/session-holder.ts';
import type { RepairFlags } from '../../repair/options.ts';
import { repair, type RepairRun } from '../../repair/repair-run.ts';
import {
  partyName,
  remainingValidityMs,
  reservationWarning,
  seconds,
  sessionResult,
  sessionText,
} from '../../repair/session-text.ts';
import { invocation } from '../../../cli-runtime/output/command-line.ts';

export interface RevokeFlags extends RepairFlags {
  readonly now?: true;
}

/** The state of the session that is shown to the user before the confirmation. */
interface InspectedSession {
  readonly session: PresentSession;
  readonly name: string;
  readonly uid: string;
  /**
   * Whether the command has watched the session for one renewal interval. That shows whether the session is still being
   * renewed.
   */
  readonly isObserved: boolean;
  readonly renewed: boolean;
  readonly isAlive: boolean;
  /** The names of the locks that the session holds. */
  readonly holds: readonly string[];
  readonly waitsFor: readonly string[];
  readonly holder: Holder;
  /** The Pod that holds or waits by this session. */
  readonly pod: EntryPod | undefined;
}

const MAX_NAMES = 20;

export function runRevoke(name: string, flags: RevokeFlags): Promise<number> {
  return repair(flags, async (run) => {
    const first = await readSession(run.casContext, name);
    if (first.state === 'missing') {
      const why = `there is no session ${name} in namespace ${run.namespace}`;
      return run.notFound(why, 'session', ['revoke', name]);
    }
    if (first.state === 'foreign') return rejectNonSession(run, name);
    const mayRenew = first.state === 'present' && runsClient(sessionHolder(first));
    const found = await inspectSession(run, first, mayRenew && !flags.now);
    if (found) return confirmAndRevoke(run, found);
    run.printError(`session ${name} ended meanwhile; nothing was changed`);
    return EXIT.unchanged;
  });
}

/** Optionally waits to see whether the session renews, then finds the locks that it holds or waits for. */
async function inspectSession(
  run: RepairRun,
  first: PresentSession,
  isObserved: boolean,
): Promise<InspectedSession | undefined> {
  if (isObserved) {
    const maxWait = seconds(observationTime(first));
    run.printError(
      `checking for up to ${maxWait} whether the session is still renewed. If its process has surely ended, add --now`,
    );
  }
  const { session, renewed } = isObserved
    ? await observeSession(run.casContext, first)
    : { session: first, renewed: false };
  if (!('lease' in session)) return undefined;
  const { name, uid = '' } = session.lease.metadata;
  const involved = await locksOf(run.list, { name, uid });
  const named = (how: 'holds' | 'waits'): string[] =>
    involved.filter((one) => one[how].length > 0).map(({ record }) => nameOf(record.lease));
  const [hold] = involved.flatMap(({ record, holds }) =>
    holds.map((entry) => ({ entry, lock: record.lease.metadata.name })),
  );
  const isAlive = session.state === 'present' && (isObserved ? renewed : !isSilent(session));
  return {
    session,
    name,
    uid,
    isObserved,
    renewed,
    isAlive,
    holder: sessionHolder(session, hold),
    holds: named('holds'),
    waitsFor: named('waits'),
    pod: involved.flatMap((one) => [...one.holds, ...one.waits].map(podOfEntry)).at(0),
  };
}

async function confirmAndRevoke(run: RepairRun, shown: InspectedSession): Promise<number> {
  const { session, name, uid, renewed, isAlive, holds, waitsFor } = shown;
  show(run, shown);
  run.about('Revocation', {
    session: sessionResult(session),
    seenRenewing: renewed,
    holds,
    waitsFor,
  });
  const declined = await run.confirm(
    session.state === 'blank' ? 'Free the remaining locks of this session?' : 'Revoke it?',
  );
  if (declined !== undefined) return declined;
  const revoked = await revoke(run.casContext, session, isAlive);
  if (revoked.kind === 'gone' || revoked.kind === 'revived') {
    const why =
      revoked.kind === 'gone'
        ? 'ended by itself meanwhile'
        : 'has resumed renewing, so its process is alive; run this again to revoke it anyway';
    return run.unchanged(`session ${name} ${why}`, { result: revoked.kind });
  }
  if (revoked.kind === 'revoked') run.line(`Session ${name} was revoked.`);
  const settled = await settleLocks(run.casContext, run.list, { name, uid });
  for (const lock of settled) run.line(`  ${nameOf(lock.lease)}: ${settledText(name, lock)}`);
  // A waiter may notice the revocation first, and remove the session from a lock before this command does. Such a lock
  // is missing from `settled`, so report that lock separately.
  const ours = new Set(settled.map(({ lease }) => nameOf(lease)));
  for (const lock of holds)
    if (!ours.has(lock)) run.line(`  ${lock}: already freed by a waiting process`);
  if (shown.pod && holds.length > 0) {
    run.line(
      deletePodAdvice(`If Pod ${shown.pod.name} still runs, stop it`, shown.pod, run.namespace),
    );
  }
  const failed = settled.filter(({ error }) => error !== undefined);
  const stillHolds = settled.some((lock) => isHeldBy(name, lock));
  const deleted =
    failed.length === 0 && !stillHolds && (await deleteIfOld(run, session, revoked.lease));
  const didSomething = revoked.kind === 'revoked' || settled.length > 0 || deleted;
  const eventWritten = didSomething && (await writeEvents(run, session, settled));
  await run.report({
    result: revoked.kind,
    settled: settled.map((lock) => ({
      lock: nameOf(lock.lease),
      held: lock.held,
      holders: lock.holders.map(({ id, session: holder }) => ({ attempt: id, session: holder })),
      deleted: lock.deleted,
      ...(lock.error === undefined ? {} : { error: textOf(lock.error) }),
    })),
    deleted,
    eventWritten,
  });
  return failed.length === 0 ? 0 : EXIT.internal;
}

async function rejectNonSession(run: RepairRun, name: string): Promise<number> {
  const read = await run.casContext.api.get(name);
  const role = read.kind === 'done' ? read.body.metadata.labels?.[ROLE_LABEL] : undefined;
  const hint =
    role === 'lock'
      ? `it is a lock: see '${invocation().program} release', or name the session that holds it`
      : `it has no label ${ROLE_LABEL}=session; for an election see '${invocation().program} resign'`;
  run.printError(`Lease ${name} is not a session, so nothing was changed: ${hint}`);
  return EXIT.unusable;
}

function show(run: RepairRun, shown: InspectedSession): void {
  const { session, name, renewed, isAlive, holds, waitsFor } = shown;
  run.line(`Session ${name} in namespace ${run.namespace}`);
  run.facts([
    [
      shown.holder.kind === 'reservation' ? 'owner' : 'process',
      session.identity === '' ? '(revoked)' : session.identity,
    ],
    ['began', session.lease.metadata.creationTimestamp ?? ''],
    ['state', renewed ? 'alive: it renewed just now' : sessionText(session, !isAlive)],
    ['holds', listed(holds, MAX_NAMES)],
    ['waits for', listed(waitsFor, MAX_NAMES)],
  ]);
  run.paragraph(warning(shown));
}

function warning(shown: InspectedSession): string {
  const { session, holder } = shown;
  if (session.state === 'blank') {
    return 'The session is already revoked. This frees its remaining locks.';
  }
  const { namespace = '' } = session.lease.metadata;
  switch (holder.kind) {
    case 'process':
      return processWarning(shown);
    case 'pod':
      return podWarning(shown, namespace);
    case 'reservation':
      return shown.holds.length === 0
        ? 'The reservation of this session no longer holds its lock.'
        : reservationWarning(holder, namespace);
  }
}

function processWarning({ session, isAlive, isObserved }: InspectedSession): string {
  if (isAlive) {
    const lives = isObserved
      ? 'the process of this session is alive. It'
      : `the process of this session renewed ${seconds(session.renewedAgo ?? 0)} ago, and may be alive. If so, it`;
    return `WARNING: ${lives} loses all of its locks at its next renewal, within ${seconds(session.ttl / 3)}, and until then runs concurrently with the next holders: only the fencing token protects the data that they write. If you can, stop the process instead: then it releases its locks.`;
  }
  const left = remainingValidityMs(session);
  return left === 0
    ? 'The process is dead, paused or partitioned, and its locks have expired. Revoking the session frees them immediately, or after their lock-delay.'
    : `The session is not being renewed. If its process is paused or partitioned rather than dead, it may rely on its locks for another ${seconds(left)}. Until then only the fencing token protects the data that it and the next holders write.`;
}

function podWarning({ pod, holds }: InspectedSession, namespace: string): string {
  if (!pod)
    return 'The Pod of this session no longer holds or waits for a lock. The operator deletes the session.';
  return holds.length === 0
    ? `Pod ${pod.name} will keep waiting, because the operator queues it again. ${deletePodAdvice('To remove the Pod from the queue, delete the Pod instead', pod, namespace)}`
    : `WARNING: Pod ${pod.name} will keep running, unless it has already stopped, and is not notified. It then runs concurrently with the next holders, and only the fencing token protects the data that they write. ${deletePodAdvice('To free the lock safely, delete the Pod instead', pod, namespace)}`;
}

function settledText(name: string, { held, holders, deleted, error }: SettledLock): string {
  if (error !== undefined)
    return `could not be updated (${textOf(error)}); a waiter will update it`;
  if (!held) return 'the session was removed from the queue';
  if (deleted) return 'free, as nobody waits';
  const left = holders.find(({ session }) => session === name);
  if (!left) return `now held by ${holders.map(partyName).join(', ')}`;
  const delay = lockDelayOf(left);
  return delay > 0
    ? `stays taken for its lock-delay of ${seconds(delay)}; then a waiter can take it`
    : 'not changed: a newer version of leasehold wrote the holder annotation';
}

/**
 * Deletes the session's Lease if the session was revoked more than a TTL ago. After that time, no process needs the
 * Lease.
 */
async function deleteIfOld(run: RepairRun, shown: PresentSession, lease: Lease): Promise<boolean> {
  const isOld = shown.state === 'blank' && (shown.renewedAgo ?? 0) > shown.ttl;
  const deleted = isOld && (await deleteRevokedSession(run.casContext, lease));
  if (deleted) run.line(`  The Lease of session ${lease.metadata.name} was deleted.`);
  return deleted;
}

async function writeEvents(
  run: RepairRun,
  session: PresentSession,
  settled: readonly SettledLock[],
): Promise<boolean> {
  const { name } = session.lease.metadata;
  const locks = settled.filter(
    (lock) => lock.held && lock.error === undefined && !isHeldBy(name, lock),
  );
  const freed = listed(
    locks.map(({ lease }) => nameOf(lease)),
    MAX_NAMES,
  );
  const holder = sessionHolder(session);
  const owner =
    holder.kind === 'reservation' ? holderName(holder, 'cause') : `process ${session.identity}`;
  const written = [
    await run.note(session.lease, {
      type: 'Warning',
      reason: 'SessionRevoked',
      message: `session ${name}${session.identity ? ` of ${owner}` : ''} was revoked by leasehold revoke; locks freed: ${freed}`,
    }),
  ];
  for (const { lease, holders } of written[0] ? locks.slice(0, MAX_NAMES) : []) {
    const to = holders.map((entry) => entry.session).join(', ');
    const message = `its holder's session ${name} was revoked by leasehold revoke; ${to === '' ? 'nobody waited' : `now held by ${to}`}`;
    written.push(await run.note(lease, { type: 'Warning', reason: 'HolderRevoked', message }));
  }
  return written.every(Boolean);
}

function isHeldBy(name: string, { holders }: SettledLock): boolean {
  return holders.some(({ session }) => session === name);
}

function nameOf(lease: Lease): string {
  return lease.metadata.annotations?.[NAME_ANNOTATION] ?? lease.metadata.name;
}
