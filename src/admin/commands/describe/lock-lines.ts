import { holderOf } from '../../../diagnosis/holder/holder.ts';
import { reservationText } from '../../../diagnosis/holder/name.ts';
import type { EntryView, HolderView, LockView } from '../../../inspect/views.ts';
import { MAX_POD_PROBLEMS } from '../../output/advice.ts';
import { hangingLines } from '../../../cli-runtime/output/wrapped.ts';
import { configuredText, metadataText, modeText } from '../../../cli-runtime/output/holder-text.ts';
import { isGroup } from '../../../inspect/lock-kinds.ts';
import { lockState, semaphorePermits } from '../../../inspect/shown-state.ts';
import { paintStdout } from '../../../cli-runtime/output/paint.ts';
import { listPodsCommand, podHolderFields, unlistedPodsText } from '../../output/pod-lines.ts';
import { leftText, notesOf, queueLines } from './queue-lines.ts';
import { counted, durationText, formatIfSet, printable } from '../../../cli-runtime/output/text.ts';
import { MAX_POD_ENTRIES } from '../../../protocol/pod-lock/enqueue.ts';
import {
  type DescribeContext,
  type Field,
  reservationFields,
  whereFields,
  processText,
  coloured,
  sinceText,
  FIELD_WIDTH,
  fieldLines,
} from './fields.ts';

/** How many of the Pods that wait outside a lock's record are shown. */
const MAX_PODS_BEYOND_QUEUE = 20;

export function* lockLines(
  view: LockView,
  context: DescribeContext,
  width: number | undefined,
): Generator<string> {
  yield* fieldLines([
    ['Lock', printable(view.name)],
    ...whereFields(view),
    ['State', coloured(lockState(view))],
    ...holdersFields(view),
  ]);
  for (const holder of view.holders) {
    const { lockDelaySeconds: delay, releaseRequested: reason } = holder;
    const why = reason ? `: ${printable(reason)}` : '';
    const { owner, session, metadata, fence } = holderFields(holder, view.namespace, context);
    yield '';
    yield* fieldLines([
      ...owner,
      ['  Held', sinceText(holder.heldSeconds, holder.since)],
      ['  Session', session],
      ['  Attempt', attemptText(holder)],
      [
        '  Delay',
        delay
          ? `the lock stays taken for ${durationText(delay)} after this holder dies`
          : undefined,
      ],
      ['  Metadata', metadata],
      ['  Release', reason === null ? undefined : `requested${why}`],
      ['  Fence', fence ?? 'not stored in the Lease yet'],
      ...notesOf(holder).map((note): Field => ['  Note', note]),
    ]);
  }
  for (const id of view.unreadableHolders) {
    const annotation = `holder.leasehold.dev/${printable(id)}`;
    yield '';
    yield* fieldLines([
      ['Holder', paintStdout('red', `unreadable: annotation ${annotation}`)],
      ...view.probableHolders
        .filter(({ attempt }) => attempt === id)
        .flatMap((probable): Field[] => [
          ['  Probably', processText(probable, context)],
          ['  Session', `${probable.session}: ${coloured(probable.sessionState)}`],
        ]),
    ]);
  }
  yield '';
  const beyondQueue = view.pods?.beyondQueue.slice(0, MAX_PODS_BEYOND_QUEUE) ?? [];
  const shown = view.queue.length + beyondQueue.length;
  yield* fieldLines([['Queue', shown === 0 ? 'nobody waits' : waiting(view)]]);
  if (shown > 0) yield* queueLines({ ...view, beyondQueue }, width);
  const more = (view.waiting ?? 0) - shown;
  if (more > 0) yield `  and ${more} more${view.pods ? `: ${listPodsCommand(view)}` : ''}`;
  // Pods wait outside the record only if it has no room for them.
  const podHolders = view.holders.filter(({ podLock }) => podLock).length;
  if (view.queue.some(({ podLock }) => podLock) || podHolders >= MAX_POD_ENTRIES) {
    yield* fieldLines([['  Note', unlistedPodsText(view)]]);
  }
  const ignored = view.unreadableQueue.map(printable).join(', ');
  if (view.unreadableQueue.length > 0) {
    yield* fieldLines([['Ignored', `unreadable queue entries: ${ignored}`]]);
  }
  for (const { message } of view.pods?.problems.slice(0, MAX_POD_PROBLEMS) ?? []) {
    yield '';
    for (const line of hangingLines('Problem'.padEnd(FIELD_WIDTH + 1), printable(message), width)) {
      yield paintStdout('yellow', line);
    }
  }
}

/** The fields of a holder that depend on its kind. */
interface HolderFields {
  readonly owner: readonly Field[];
  readonly session: string;
  readonly metadata?: string | undefined;
  readonly fence: string | null;
}

function holderFields(view: HolderView, namespace: string, context: DescribeContext): HolderFields {
  const holder = holderOf(view);
  const title: Field = ['Holder', printable(view.session)];
  const stored = { metadata: metadataText(view), fence: view.fencingToken };
  switch (holder.kind) {
    case 'process': {
      const owner = [title, ['  Process', processText(holder, context)] as const];
      return { owner, session: sessionText(view), ...stored };
    }
    case 'pod': {
      const owner = podHolderFields(view, holder.pod, namespace, context.nodes.get(view.pod ?? ''));
      return { owner, session: printable(view.session), ...stored };
    }
    case 'reservation':
      return {
        owner: [title, ...reservationFields(holder, '  ')],
        session: view.sessionState === 'blank' ? sessionText(view) : reservationText(holder),
        fence: holder.fencingToken ?? view.fencingToken,
      };
  }
}

/** Returns the output fields that count the holders of a semaphore, a group or a read lock. */
function holdersFields(view: LockView): Field[] {
  const { mode, holders, holding = holders.length } = view;
  const permits = semaphorePermits(view);
  if (permits) {
    const { held, limit, stated, resized } = permits;
    const excess = held > limit ? `, ${held - limit} over the limit: their holders keep them` : '';
    const numbers = [...holders, ...view.queue].map(({ statedPermits }) => statedPermits);
    const change = `to ${counted(limit, 'permit')}; ${configuredText(stated, numbers)}`;
    return [
      ['Permits', `${held} of ${limit} held${excess}`],
      ['Resized', resized ? change : undefined],
    ];
  }
  if (isGroup({ holders })) return [['Members', String(holders.length)]];
  if (mode !== 'shared' || holders.length === 0) return [];
  return [['Readers', `${holding}; a writer waits until all readers have released the lock`]];
}

function attemptText(entry: EntryView): string {
  const how = entry.permits === null ? `mode ${printable(entry.mode)}` : modeText(entry);
  return `${printable(entry.attempt)}, ${how}`;
}

function waiting({ queue, longestWaitSeconds, waiting: all = queue.length }: LockView): string {
  const longest = formatIfSet(
    longestWaitSeconds,
    (wait) => `, the longest for ${durationText(wait)}`,
  );
  return `${all} waiting${longest ?? ''}; in queue order`;
}

function sessionText(entry: EntryView): string {
  const { sessionState } = entry;
  const old = formatIfSet(entry.sessionAgeSeconds, (age) => `, ${durationText(age)} old`) ?? '';
  switch (sessionState) {
    case 'live':
      return entry.silentSeconds === null
        ? `live: ${leftText(entry)} of its ttl left${old}`
        : `${coloured('silent')}: has missed a renewal, ${leftText(entry)} of its ttl left${old}`;
    case 'overdue':
      return `${coloured('overdue')}: not renewed for ${leftText(entry).replace('-', '')} beyond its ttl${old}`;
    case 'blank':
      return `${coloured('blank')}: revoked, so all processes treat it as dead${old}`;
    case 'missing':
      return `${coloured('missing')}: its Lease was deleted or recreated`;
  }
}
