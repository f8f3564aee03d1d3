import { invalid } from '../../../util/errors.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import { weightOf } from '../../../protocol/mode.ts';
import {
  isLimit,
  isLockPaused,
  isPermits,
  type PermitsOverride,
} from '../../../protocol/permits.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import {
  findLockToPause,
  findSemaphore,
  hasPermits,
  resize,
  resumptionOf,
  type ResizeResult,
  type SemaphoreSnapshot,
} from '../../../primitives/lock/resize.ts';
import { counted } from '../../../util/text.ts';
import { holdersText, PAUSE_SCOPE, resumeCommand, showLock } from './lock-pause-text.ts';
import { rejectInternalLock } from '../../locks/reject-partition.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { configuredText } from '../../../cli-runtime/output/holder-text.ts';
import type { RepairFlags } from '../../repair/options.ts';
import { repair, type RepairRun } from '../../repair/repair-run.ts';
import { emptyQueueText } from '../../output/pod-lines.ts';

export interface ResizeFlags extends RepairFlags {
  readonly permits: string;
  readonly stated?: string;
}

export function runResize(name: string, flags: ResizeFlags): Promise<number> {
  return repair(flags, async (run) => {
    const permits = numberOf('--permits', flags.permits, 0);
    const stated = flags.stated === undefined ? undefined : numberOf('--stated', flags.stated, 1);
    await rejectInternalLock(run.casContext.api, name);
    const find = permits === 0 ? findLockToPause : findSemaphore;
    const semaphore = await find(run.casContext, name, stated);
    if (semaphore) return confirmAndResize(run, semaphore, permits);
    return run.notFound(
      `nobody holds or waits for semaphore ${name}, so it has no Lease in namespace ${run.namespace}: check the name and -n, or add --stated N with the limit that its programs are configured with`,
      'lock',
      ['resize', name, '--permits', flags.permits],
    );
  });
}

/** `leasehold resume` for a lock: ends the pause, and restores a resize that it has replaced. */
export function resumeLock(run: RepairRun, name: string, record: LockRecord): Promise<number> {
  const { snapshot, permits } = resumptionOf(name, record);
  return confirmAndResize(run, snapshot, permits);
}

/** Whether nothing shows that the lock is a semaphore, so that the change is only a pause or its end. */
function isPlainLock({ record, stated, limit }: SemaphoreSnapshot, permits: number): boolean {
  const entries = record ? [...record.holders, ...record.queue] : [];
  return Math.max(stated, limit, permits) === 1 && entries.every(({ of }) => of === undefined);
}

async function confirmAndResize(
  run: RepairRun,
  semaphore: SemaphoreSnapshot,
  permits: number,
): Promise<number> {
  const { name, record, stated, limit } = semaphore;
  run.about('Resizing', {
    semaphore: name.original,
    permits,
    before: limit,
    stated,
    held: heldOf(semaphore),
  });
  if (hasPermits(record, stated, permits)) {
    run.line(unchangedText(semaphore));
    await run.report({ result: 'already' });
    return 0;
  }
  const declined = await run.confirm(preview(run, semaphore, permits));
  if (declined !== undefined) return declined;
  const by = permits === 0 ? await run.user() : undefined;
  const resized = await resize(run.casContext, semaphore, permits, by);
  if (resized.kind === 'already') {
    run.line(unchangedText({ ...semaphore, limit: permits }));
    await run.report({ result: 'already' });
    return 0;
  }
  if (resized.kind !== 'resized') {
    return run.unchanged(conflictText(name.original, resized.resized), { result: resized.kind });
  }
  run.line(resizedText(semaphore, permits, resized));
  if (permits === 0) run.line(`To end the pause: ${resumeCommand(semaphore, run.namespace)}`);
  const eventWritten = await run.note(resized.lease, {
    type: 'Normal',
    reason: 'Resized',
    message: isPlainLock(semaphore, permits)
      ? `the lock was ${permits === 0 ? 'paused' : 'resumed'}`
      : `the limit was changed from ${limit} to ${counted(permits, 'permit')} by leasehold resize; ${programsText(semaphore)}`,
  });
  const { created, deleted, confirmed } = resized;
  await run.report({ result: 'resized', created, deleted, confirmed, eventWritten });
  return 0;
}

/** Shows the change and its consequences, and returns the prompt for the confirmation. */
function preview(run: RepairRun, semaphore: SemaphoreSnapshot, permits: number): string {
  if (!isPlainLock(semaphore, permits)) {
    show(run, semaphore, permits);
    return `Change the limit to ${counted(permits, 'permit')}?`;
  }
  showLock(run, semaphore, queueText(semaphore));
  if (permits > 0) return 'Resume it?';
  run.paragraph('No waiter is admitted until you end the pause. Current holders keep the lock.');
  run.paragraph(PAUSE_SCOPE);
  return 'Pause it?';
}

function show(run: RepairRun, semaphore: SemaphoreSnapshot, permits: number): void {
  const { name, record, stated, limit } = semaphore;
  const undoCommand = cmd`leasehold resize ${name.original} --permits ${String(limit)} --stated ${String(stated)} -n ${run.namespace}`;
  run.line(`Semaphore ${name.original} in namespace ${run.namespace}`);
  run.facts([
    ['permits', `${limit} now, ${permits} after this change`],
    ['stated', `${stated} in the configuration of the programs that use it`],
    [
      'held',
      !record
        ? 'none: there is no Lease yet'
        : record.holders.length === 0
          ? 'none'
          : `${counted(heldOf(semaphore), 'permit')} ${holdersText(record)}`,
    ],
    ['queue', queueText(semaphore)],
    ['to undo', undoCommand],
  ]);
  for (const text of consequences(semaphore, permits)) run.paragraph(text);
  if (
    record &&
    limit === 0 &&
    permits > 0 &&
    permits !== resumptionOf(name.original, record).permits
  ) {
    run.line(`To end the pause without a new limit: ${resumeCommand(semaphore, run.namespace)}`);
  }
}

function queueText({ record }: SemaphoreSnapshot): string {
  const [first] = record?.queue ?? [];
  if (!record || !first) return emptyQueueText(record);
  // The record has only the first of the waiting Pods.
  const atLeast = record.queue.some(podOfEntry) ? 'at least ' : '';
  const wanted =
    first.of === undefined ? '' : `, the first needs ${counted(first.weight, 'permit')}`;
  return `${atLeast}${record.queue.length} waiting${wanted}`;
}

function consequences(semaphore: SemaphoreSnapshot, permits: number): string[] {
  const { record, stated, limit } = semaphore;
  const texts: string[] = [];
  const held = heldOf(semaphore);
  if (permits === 0) {
    texts.push(
      'No waiter is admitted until the limit is raised. Current holders keep their permits.',
      PAUSE_SCOPE,
    );
  } else if (permits < limit) {
    const wait =
      held > permits
        ? `: ${held} are held, so no waiter is admitted until enough are released`
        : '';
    texts.push(`Current holders keep their permits${wait}.`);
  } else if (record && record.queue.length > 0) {
    texts.push('Waiters are admitted in queue order, while permits are free.');
  }
  const large = record?.queue.find(({ of, weight }) => of === stated && weight > permits);
  if (large && permits > 0) {
    texts.push(
      `WARNING: ${large.session} waits for ${counted(large.weight, 'permit')}, more than the new limit: it waits until the limit is raised, and so do all waiters behind it.`,
    );
  }
  const entries = record ? [...record.holders, ...record.queue] : [];
  if (permits > 0 && entries.length > 0 && !entries.some(({ of }) => of === stated)) {
    texts.push(
      `No holder or waiter is configured with ${counted(stated, 'permit')}. The new limit applies only to programs that are configured with that number.`,
    );
  } else if (permits > 0 && entries.some(({ of }) => of !== undefined && of !== stated)) {
    texts.push(
      'Some holders or waiters are configured with another number, and keep it. The lowest limit among the holders applies.',
    );
  }
  const other = record?.resized;
  if (permits > 0 && entries.length === 0 && other?.stated === stated) {
    texts.push(
      `The change applies only to programs that are configured with ${counted(stated, 'permit')}. That number is from the last resize, because the semaphore is unused now. If it is outdated, pass the current number with --stated.`,
    );
  }
  if (other && !isLockPaused(other) && other.stated !== stated && permits !== stated) {
    texts.push(
      `This cancels an earlier resize, which set a limit of ${counted(other.limit, 'permit')} for programs that are configured with ${counted(other.stated, 'permit')}.`,
    );
  }
  if (permits === stated) {
    if (!record?.hasFinalizers)
      texts.push(
        'After this change, the Lease is deleted as soon as it has no holders or waiters.',
      );
  } else {
    texts.push(
      'The Lease stores the new limit, so it is kept until you undo the resize, even without holders or waiters.',
    );
  }
  return texts;
}

function resizedText(
  semaphore: SemaphoreSnapshot,
  permits: number,
  { deleted, confirmed }: Extract<ResizeResult, { kind: 'resized' }>,
): string {
  const unconfirmedNote = confirmed ? '' : ' (the response was lost, but the Lease confirms it)';
  const { name, stated } = semaphore;
  if (isPlainLock(semaphore, permits)) {
    return `Lock ${name.original} is ${permits === 0 ? 'paused' : 'resumed'}${unconfirmedNote}.`;
  }
  const rest = deleted
    ? 'its programs are configured with that number, and nobody uses it, so its Lease was deleted'
    : permits === stated
      ? 'as configured in its programs'
      : programsText(semaphore);
  return `Semaphore ${name.original} has ${counted(permits, 'permit')} now${unconfirmedNote}; ${rest}.`;
}

function unchangedText(semaphore: SemaphoreSnapshot): string {
  const { name, limit, stated } = semaphore;
  if (isPlainLock(semaphore, limit)) {
    return `Nothing was changed: lock ${name.original} is ${limit === 0 ? 'paused already' : 'not paused'}.`;
  }
  const why = limit === stated ? 'as configured in its programs' : programsText(semaphore);
  return `Nothing was changed: semaphore ${name.original} has ${counted(limit, 'permit')} already, ${why}.`;
}

function programsText({ record, stated }: SemaphoreSnapshot): string {
  const entries = record ? [...record.holders, ...record.queue] : [];
  return configuredText(
    stated,
    entries.map(({ of }) => of),
  );
}

function conflictText(name: string, resized: PermitsOverride | undefined): string {
  const now = resized
    ? `it was changed to ${counted(resized.limit, 'permit')} for programs configured with ${resized.stated}`
    : 'an earlier resize was undone';
  return `somebody else has changed semaphore ${name} meanwhile: ${now}; check it, and run this again`;
}

/**
 * Returns the total number of permits in use. Counts all holders, even if they were configured with different limits.
 */
function heldOf({ record }: SemaphoreSnapshot): number {
  return weightOf(record?.holders ?? []);
}

function numberOf(option: string, text: string, min: 0 | 1): number {
  const value = /^[0-9]+$/.test(text) ? Number(text) : Number.NaN;
  if (min === 0 ? isLimit(value) : isPermits(value)) return value;
  throw invalid(`${option} must be a number from ${min} to 1000000, not ${text}`);
}
