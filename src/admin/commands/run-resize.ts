import { invalid } from '../../util/errors.ts';
import { weightOf } from '../../protocol/mode.ts';
import { isLimit, isPermits, type PermitsOverride } from '../../protocol/permits.ts';
import { podOfEntry } from '../../protocol/pod-lock/entry.ts';
import {
  findSemaphore,
  hasPermits,
  resize,
  type ResizeResult,
  type SemaphoreSnapshot,
} from '../../primitives/lock/resize.ts';
import { counted } from '../../cli-runtime/output/mode-text.ts';
import { rejectInternalLock } from './reject-partition.ts';
import { cmd } from '../../cli-runtime/output/command-line.ts';
import type { RepairFlags } from './options.ts';
import { repair, type RepairRun } from './repair-run.ts';
import { emptyQueueText } from '../output/pod-lines.ts';

export interface ResizeFlags extends RepairFlags {
  readonly permits: string;
  readonly stated?: string;
}

export function runResize(name: string, flags: ResizeFlags): Promise<number> {
  return repair(flags, async (run) => {
    const permits = numberOf('--permits', flags.permits, 0);
    const stated = flags.stated === undefined ? undefined : numberOf('--stated', flags.stated, 1);
    await rejectInternalLock(run.casContext.api, name);
    const semaphore = await findSemaphore(run.casContext, name, stated);
    if (semaphore) return confirmAndResize(run, semaphore, permits);
    return run.notFound(
      `nobody holds or waits for permits of ${name}, so there is no Lease in namespace ${run.namespace}: check the name and -n, or add --stated N with the limit that its programs are configured with`,
      'lock',
      ['resize', name, '--permits', flags.permits],
    );
  });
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
  show(run, semaphore, permits);
  const declined = await run.confirm(`Change it to ${counted(permits, 'permit')}?`);
  if (declined !== undefined) return declined;
  const resized = await resize(run.casContext, semaphore, permits);
  if (resized.kind === 'already') {
    run.line(unchangedText({ ...semaphore, limit: permits }));
    await run.report({ result: 'already' });
    return 0;
  }
  if (resized.kind !== 'resized') {
    return run.unchanged(conflictText(name.original, resized.resized), { result: resized.kind });
  }
  run.line(resizedText(semaphore, permits, resized));
  const eventWritten = await run.note(resized.lease, {
    type: 'Normal',
    reason: 'Resized',
    message: `from ${String(limit)} to ${counted(permits, 'permit')} by leasehold resize; its programs state ${String(stated)}`,
  });
  const { created, deleted, confirmed } = resized;
  await run.report({ result: 'resized', created, deleted, confirmed, eventWritten });
  return 0;
}

function show(run: RepairRun, semaphore: SemaphoreSnapshot, permits: number): void {
  const { name, record, stated, limit } = semaphore;
  const undoCommand = cmd`leasehold resize ${name.original} --permits ${String(limit)} -n ${run.namespace}`;
  run.line(`Semaphore ${name.original} in namespace ${run.namespace}`);
  const byHolders = record?.holders.length === 1 ? 'holder' : 'holders';
  run.facts([
    ['permits', `${String(limit)} now, ${String(permits)} after this`],
    ['stated', `${String(stated)} by its programs`],
    [
      'held',
      record
        ? `${String(heldOf(semaphore))} by ${String(record.holders.length)} ${byHolders}`
        : 'none: there is no Lease yet',
    ],
    ['queue', queueText(semaphore)],
    ['back', undoCommand],
  ]);
  for (const text of consequences(semaphore, permits)) run.paragraph(text);
}

function queueText({ record }: SemaphoreSnapshot): string {
  const [first] = record?.queue ?? [];
  if (!record || !first) return emptyQueueText(record);
  // The record has only the first of the waiting Pods.
  const atLeast = record.queue.some(podOfEntry) ? 'at least ' : '';
  return `${atLeast}${String(record.queue.length)} waiting, the first for ${counted(first.weight, 'permit')}`;
}

function consequences(semaphore: SemaphoreSnapshot, permits: number): string[] {
  const { record, stated, limit } = semaphore;
  const texts: string[] = [];
  const held = heldOf(semaphore);
  if (permits === 0) {
    texts.push(
      'No waiter is admitted until the limit is raised. Current holders keep their permits.',
    );
  } else if (permits < limit) {
    const wait =
      held > permits
        ? `: ${String(held)} are held, so no waiter is admitted until enough are released`
        : '';
    texts.push(`Current holders keep their permits${wait}.`);
  } else if (record && record.queue.length > 0) {
    texts.push('Waiters are admitted in the order of the queue, as far as there is room.');
  }
  const large = record?.queue.find(({ of, weight }) => of === stated && weight > permits);
  if (large && permits > 0) {
    texts.push(
      `WARNING: ${large.session} waits for ${counted(large.weight, 'permit')}, more than the new limit: it waits until the limit is raised, and so do all waiters behind it.`,
    );
  }
  const entries = record ? [...record.holders, ...record.queue] : [];
  if (entries.length > 0 && !entries.some(({ of }) => of === stated)) {
    texts.push(
      `No holder or waiter states ${String(stated)}. The change counts only for programs that do.`,
    );
  }
  const other = record?.resized;
  if (entries.length === 0 && other?.stated === stated) {
    texts.push(
      `The change counts only for programs that state ${String(stated)}, as they did at the last change. Nobody uses it now: if they state another number, add --stated with that.`,
    );
  }
  if (other && other.stated !== stated && permits !== stated) {
    texts.push(
      `This replaces another change: ${counted(other.limit, 'permit')} for programs that state ${String(other.stated)}.`,
    );
  }
  if (permits === stated) {
    texts.push('Its Lease is then deleted as soon as nobody uses it.');
  } else {
    texts.push('Its Lease exists until the change is cancelled, even if nobody uses it.');
  }
  return texts;
}

function resizedText(
  { name, stated }: SemaphoreSnapshot,
  permits: number,
  { deleted, confirmed }: Extract<ResizeResult, { kind: 'resized' }>,
): string {
  const unconfirmedNote = confirmed ? '' : ' (the response was lost, but the Lease confirms it)';
  const rest = deleted
    ? 'its programs state that, and nobody uses it, so its Lease was deleted'
    : permits === stated
      ? 'as its programs state'
      : `its programs state ${String(stated)}`;
  return `Semaphore ${name.original} has ${counted(permits, 'permit')} now${unconfirmedNote}; ${rest}.`;
}

function unchangedText({ name, limit, stated }: SemaphoreSnapshot): string {
  const why = limit === stated ? 'as its programs state' : `its programs state ${String(stated)}`;
  return `Nothing was changed: semaphore ${name.original} has ${counted(limit, 'permit')} already, ${why}.`;
}

function conflictText(name: string, resized: PermitsOverride | undefined): string {
  const now = resized
    ? `it was changed to ${counted(resized.limit, 'permit')} for programs that state ${String(resized.stated)}`
    : 'a change was cancelled';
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
  throw invalid(`${option} must be a number from ${String(min)} to 1000000, not ${text}`);
}
