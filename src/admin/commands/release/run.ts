import { runsClient, type Holder } from '../../../diagnosis/holder/holder.ts';
import { holderName } from '../../../diagnosis/holder/name.ts';
import { endReservation } from '../../../diagnosis/holder/remedy.ts';
import { pause } from '../../../util/clock.ts';
import type { Entry } from '../../../protocol/entry.ts';
import { checkReason, metadataOf } from '../../../protocol/metadata.ts';
import { statedOwner } from '../../../protocol/reservation.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import { EXIT } from '../../../cli-runtime/exit-codes.ts';
import { cmd, commandText } from '../../../cli-runtime/output/command-line.ts';
import { counted } from '../../../util/text.ts';
import { deletePodAdvice } from '../../output/pod-advice.ts';
import { entryHolder } from '../../repair/session-holder.ts';
import { repair, type RepairRun } from '../../repair/repair-run.ts';
import { partyName, partyText, sessionResult, sessionText } from '../../repair/session-text.ts';
import { withLocks, type HeldLock, type ReleaseFlags } from '../../locks/with-locks.ts';
import { emptyQueueText } from '../../output/pod-lines.ts';
import { remedyText } from '../../../diagnosis/problem.ts';
import { readSession } from '../../../session/liveness/session-state.ts';

const RELEASE_TIMEOUT_MS = 5_000;
const POLL_INTERVAL_MS = 250;

/**
 * `leasehold release`. With `--ask`, asks the holders to release the lock voluntarily. With `--force`, takes the lock
 * from one holder.
 */
export function release(name: string, flags: ReleaseFlags): Promise<number> {
  checkReason(flags.reason ?? '');
  const command = { name: 'release', lock: name, options: [flags.ask ? '--ask' : '--force'] };
  return repair(flags, (run) =>
    withLocks(run.cluster, flags, command, async (locks) => {
      const lock = await locks.held(run, name, flags);
      return flags.ask
        ? requestRelease(run, name, lock, flags)
        : forceRelease(run, name, lock, flags);
    }),
  );
}

async function requestRelease(
  run: RepairRun,
  name: string,
  lock: HeldLock,
  flags: ReleaseFlags,
): Promise<number> {
  const { reason: given = '', attempt, server } = flags;
  const matchesAttempt = (id: string): boolean => attempt === undefined || id === attempt;
  const matching = (lock.record?.holders ?? []).filter(({ id }) => matchesAttempt(id));
  const holders = await withoutReservations(
    run,
    lock,
    matching.filter((holder) => !podOfEntry(holder)),
  );
  const [pod, ...otherPods] = matching.flatMap((holder) => podOfEntry(holder) ?? []);
  if (pod) {
    const others = otherPods.length === 0 ? '' : ` and ${counted(otherPods.length, 'more Pod')}`;
    run.printError(
      `Pod ${pod.name}${others} cannot be asked to release lock ${name}: the operator holds the lock for the Pod, so no program receives the request. ${deletePodAdvice('To free the lock, delete the Pod', pod, run.namespace)}`,
    );
  }
  if (holders.length === 0) {
    if (matching.length > 0) return EXIT.unchanged;
    const unreadable = lock.record?.unreadableHolders.find(matchesAttempt);
    const by = attempt ? ` with attempt ID ${attempt}` : '';
    run.printError(
      unreadable === undefined
        ? `nobody holds lock ${lock.title}${by} in namespace ${run.namespace}`
        : `cannot request the release of lock ${name}: the annotation of its holder ${unreadable} cannot be read`,
    );
    return notHeld(lock);
  }
  run.line(`Lock ${lock.title} in namespace ${run.namespace}`);
  run.facts([
    ...holders.map((holder) => ['holder', holderText(holder)] as const),
    ['reason', given === '' ? 'none' : given],
  ]);
  run.paragraph(
    `${lock.deliveryNote} Releasing the lock is up to the holder. Programs that do not use 'releaseRequested' ignore the request.`,
  );
  const emptyResult = { result: 'gone', asked: [], kept: [] };
  run.about('ReleaseRequest', { lock: name, server, reason: given, ...emptyResult });
  const declined = await run.confirm('Request the release?');
  if (declined !== undefined) return declined;
  const reason = run.reason(given);
  const asked = await lock.ask(reason, holders);
  if (asked.length === 0) {
    return run.unchanged(`lock ${name} has another holder now, or is free`, {});
  }
  run.line(`Asked ${counted(asked.length, 'holder')} to release lock ${name}.`);
  const eventWritten = await lock.note({
    type: 'Normal',
    reason: 'ReleaseRequested',
    message: `holder ${asked.join(', ')} was asked to release the lock${reason === '' ? '' : `: ${reason}`}`,
  });
  const kept = await waitForRelease(run, lock, asked).catch(() => null);
  if (kept === null) run.line('Could not check whether the holder has released the lock.');
  else if (kept.length === 0) run.line('The lock was released.');
  else {
    run.line(
      `After ${RELEASE_TIMEOUT_MS / 1_000}s the lock is still held by ${kept.join(', ')}. For other options: ${cmd`leasehold describe ${lock.argument} -n ${run.namespace}`}`,
    );
  }
  await run.report({ result: 'asked', asked, kept, eventWritten });
  return 0;
}

/** Prints the remedy for each reservation among the holders, and returns the others. */
async function withoutReservations(
  run: RepairRun,
  { lease }: HeldLock,
  holders: readonly Entry[],
): Promise<Entry[]> {
  const others: Entry[] = [];
  for (const entry of holders) {
    const session =
      statedOwner(entry) === undefined
        ? undefined
        : await readSession(run.casContext, entry.session, entry.sessionUid);
    const holder = entryHolder({ entry, lock: lease }, session);
    if (holder.kind === 'reservation') {
      const remedy = remedyText(endReservation(holder, run.namespace), commandText);
      run.printError(`a reservation has no program that could receive the request; ${remedy}`);
    } else others.push(entry);
  }
  return others;
}

/**
 * Waits a few seconds for the holders in `asked` to release the lock. Returns the attempt ids of the holders that have
 * not released it.
 */
async function waitForRelease(
  { casContext: { clock } }: RepairRun,
  lock: HeldLock,
  asked: readonly string[],
): Promise<readonly string[]> {
  const until = clock.now() + RELEASE_TIMEOUT_MS;
  for (;;) {
    const present = await lock.attempts();
    const kept = asked.filter((id) => present.includes(id));
    if (kept.length === 0 || clock.now() >= until) return kept;
    await pause(clock, POLL_INTERVAL_MS);
  }
}

async function forceRelease(
  run: RepairRun,
  name: string,
  lock: HeldLock,
  flags: ReleaseFlags,
): Promise<number> {
  const { record, holder } = lock;
  if (!record || !holder) {
    const several = record ? idsOf(record) : [];
    if (flags.attempt === undefined && several.length > 1) {
      run.printError(
        `lock ${name} has several holders: choose one with --attempt ${several.join(' | ')}`,
      );
      return EXIT.usage;
    }
    run.printError(lock.noHolderMessage);
    return notHeld(lock);
  }
  const { id, entry, session, owner, warning } = holder;
  const { queue, served } = record;
  const [first] = queue;
  const waiting = served?.waiting ?? queue.length;
  const others = (served?.holding ?? idsOf(record).length) - 1;
  const pod = owner?.kind === 'pod' ? owner.pod : undefined;
  const process = (session && 'identity' in session && session.identity) || '(unknown)';
  const identity =
    owner && !runsClient(owner) ? holderName(owner, 'message', pod?.namespace) : process;
  // The record has only the first of the waiting Pods.
  const atLeast = queue.some(podOfEntry) ? 'at least ' : '';
  run.line(`Lock ${lock.title} in namespace ${run.namespace}`);
  run.facts([
    ['holder', `${identity}, attempt ${id}`],
    ...(others > 0 ? [['shared with', counted(others, 'other holder')] as const] : []),
    ['session', `${entry ? `${entry.session}: ` : ''}${sessionText(session)}`],
    [
      'next',
      first
        ? `${partyName(first)}, attempt ${first.id} (${atLeast}${waiting} waiting)`
        : emptyQueueText(record),
    ],
  ]);
  run.paragraph(warning);
  const { server } = flags;
  run.about('Release', { lock: name, server, attempt: id, session: sessionResult(session) });
  if (!flags.force) {
    run.printError(
      `nothing was changed: ${alternativeToForce(owner)}; stealing the lock needs --force`,
    );
    await run.report({ result: 'declined' });
    return EXIT.declined;
  }
  const declined = await run.confirm('Take the lock from this holder?');
  if (declined !== undefined) return declined;
  const taken = await holder.take();
  const { result } = taken;
  if (result !== 'released') return run.unchanged(taken.why, { result });
  const { granted, deleted, confirmed, holderAsked, from } = taken;
  const unconfirmedNote = confirmed ? '' : ' (the response was lost, but the Lease confirms it)';
  const next =
    granted.length > 0
      ? `granted to ${granted.map(partyText).join(', ')}`
      : deleted
        ? 'nobody waited, so it is free'
        : 'no waiter was granted the lock';
  run.line(
    others > 0
      ? `Holder ${id} does not hold lock ${name} any more${unconfirmedNote}, but other holders remain; ${next}.`
      : `Lock ${name} was released${unconfirmedNote}; ${next}.`,
  );
  if (pod) run.line(deletePodAdvice(`If Pod ${pod.name} still runs, stop it`, pod, run.namespace));
  const eventWritten = await lock.note({
    type: 'Warning',
    reason: 'ReleasedByForce',
    message: `the lock was taken from ${from} by leasehold release --force; ${next}`,
  });
  await run.report({
    result,
    granted: granted.map((party) => ({ attempt: party.id, session: party.session })),
    deleted,
    confirmed,
    holderAsked,
    eventWritten,
  });
  return 0;
}

function alternativeToForce(holder: Holder | undefined): string {
  switch (holder?.kind) {
    case undefined:
    case 'process':
      return 'request a release with --ask';
    case 'pod':
      return 'a Pod cannot be asked to release a lock';
    case 'reservation':
      return 'a reservation cannot be asked to release a lock';
  }
}

/** Returns the exit code for a lock without a matching holder. Prints hints if the lock does not exist at all. */
async function notHeld(lock: HeldLock): Promise<number> {
  if (lock.record) return EXIT.unchanged;
  await lock.suggestLocations();
  return EXIT.noSuchName;
}

/** The attempt ids of all holders, including holders whose entry cannot be parsed. */
function idsOf({ holders, unreadableHolders }: NonNullable<HeldLock['record']>): string[] {
  return [...holders.map(({ id }) => id), ...unreadableHolders];
}

function holderText(holder: Entry): string {
  const metadata = metadataOf(holder);
  const suffix = metadata === undefined ? '' : `, ${JSON.stringify(metadata)}`;
  return `${holder.session}, attempt ${holder.id}${suffix}`;
}
