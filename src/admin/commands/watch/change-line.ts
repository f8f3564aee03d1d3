import type { Change, ChangeType } from '../../../inspect/views.ts';
import { podText } from '../../../protocol/pod-lock/pod-text.ts';
import { metadataText, podHoldText } from '../../../cli-runtime/output/holder-text.ts';
import { paintStdout, terminalWidth, type Colour } from '../../../cli-runtime/output/paint.ts';
import { counted, durationText, printable } from '../../../cli-runtime/output/text.ts';
import { shortened, widthOf } from '../../../cli-runtime/output/width.ts';

const COLOURS: Partial<Record<ChangeType, Colour>> = {
  acquired: 'green',
  granted: 'green',
  leading: 'green',
  lost: 'red',
  dropped: 'red',
  unreadable: 'red',
  'session-revoked': 'red',
  'session-overdue': 'yellow',
  'leader-overdue': 'yellow',
  'asked-to-release': 'yellow',
  'resign-requested': 'yellow',
};

const TYPE_WIDTH = 16;
const NAME_WIDTH = 20;
/** Names are not shortened below this width. */
const MIN_NAME_WIDTH = 8;
const GAP = '  ';

interface Style {
  readonly namespaces: boolean;
}

/**
 * Formats one line of `leasehold watch`.
 *
 * @param width - the terminal width; unlimited if undefined. Long names are truncated in the middle to fit.
 */
export function changeLine(change: Change, style: Style, width = terminalWidth()): string {
  const colour = COLOURS[change.type];
  const type = change.type.padEnd(TYPE_WIDTH);
  const time = formatTime(change.time);
  const availableWidth = width === undefined ? undefined : width - (time + GAP + type + GAP).length;
  return [
    time,
    colour === undefined ? type : paintStdout(colour, type),
    fitted(change, style, availableWidth),
  ]
    .join(GAP)
    .trimEnd();
}

/**
 * Fits the line into the terminal width. First omits words that only repeat the event type, and then truncates the
 * longest names.
 */
function fitted(change: Change, style: Style, availableWidth: number | undefined): string {
  const whole = nameAndDetails(change, style, { maxNameWidth: Infinity, brief: false });
  if (availableWidth === undefined || widthOf(whole) <= availableWidth) return whole;
  for (let maxNameWidth = availableWidth; maxNameWidth > MIN_NAME_WIDTH; maxNameWidth -= 1) {
    const text = nameAndDetails(change, style, { maxNameWidth, brief: true });
    if (widthOf(text) <= availableWidth) return text;
  }
  return nameAndDetails(change, style, { maxNameWidth: MIN_NAME_WIDTH, brief: true });
}

interface Truncation {
  /** The maximum width of a name. */
  readonly maxNameWidth: number;
  /**
   * Whether to omit words that only repeat the event type. For example, "was asked to resign" repeats the type
   * `resign-requested`.
   */
  readonly brief: boolean;
}

function nameAndDetails(
  change: Change,
  { namespaces }: Style,
  { maxNameWidth, brief }: Truncation,
): string {
  const short = (name: string): string => shortened(printable(name), maxNameWidth);
  const orNull = (name: string | null): string | null => (name === null ? null : short(name));
  const { type, reason } = change;
  const name = short(namespaces ? `${change.namespace}/${change.name}` : change.name);
  const named: Change = {
    ...change,
    session: orNull(change.podLock ? podText(change.podLock, change.namespace) : change.session),
    process: orNull(change.process),
    from: orNull(previousHolders(change)),
    // The reason of a resign request may contain a name, which can be truncated too.
    reason:
      type === 'resign-requested' ? (reason?.split(' ').map(short).join(' ') ?? null) : reason,
  };
  const metadata = brief ? undefined : metadataText(change);
  const suffix = metadata === undefined ? '' : `  ${metadata}`;
  const details = printable(detailsOf(named, brief)) + suffix;
  return `${name.padEnd(Math.min(NAME_WIDTH, maxNameWidth))}${GAP}${details}`.trimEnd();
}

/** Names the previous holders by their Pods, if all of them are Pods. */
function previousHolders({ from, fromPods }: Change): string | null {
  if (!fromPods || fromPods.length !== from?.split(', ').length) return from;
  return fromPods.map((name) => `Pod ${name}`).join(', ');
}

/** Formats the local time with milliseconds, because a lock handover takes only about 2 ms. */
function formatTime(time: string): string {
  const date = new Date(time);
  const two = (value: number): string => String(value).padStart(2, '0');
  const hours = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
  return `${hours}.${String(date.getMilliseconds()).padStart(3, '0')}`;
}

function detailsOf(change: Change, brief: boolean): string {
  const { session, process, from, position, reason } = change;
  const who = `${session ?? process ?? '?'}${modeSuffix(change)}`;
  const held = spanText(change.heldSeconds);
  const waited = spanText(change.waitedSeconds);
  const unlessBrief = (words: string): string => (brief ? '' : ` ${words}`);
  const until = change.podLock && !brief ? `, ${podHoldText(change.podLock)}` : '';
  switch (change.type) {
    case 'acquired':
      return `${from === null ? '' : `${from} -> `}${who}${until}`;
    case 'waiting':
      return `${who}, place ${String(position)}`;
    case 'granted':
      return `${previousHolder(change)}${who}${after(waited)}${until}`;
    case 'released':
      return `${who}${lasting(held)}`;
    case 'lost':
      return `${who}${lasting(held)}: ${reason ?? ''}`;
    case 'asked-to-release':
      return `${who}${reason === null ? '' : `: ${reason}`}`;
    case 'gave-up':
      return `${who}${after(waited)}`;
    case 'dropped':
      return `${who}${after(waited)}: ${reason ?? ''}`;
    case 'unreadable':
      return `${change.attempt ?? ''}: ${reason ?? ''} cannot be read`;
    case 'resized':
      return `${counted(change.permits ?? 0, 'permit')}, ${reason ?? ''}`;
    case 'session-began':
    case 'session-renewed':
      return `process ${process ?? '?'}`;
    case 'session-ended':
    case 'session-revoked':
      return `process ${process ?? '?'}${lasting(held)}`;
    case 'session-overdue':
      return `process ${process ?? '?'}${unlessBrief('has not renewed for its ttl')}`;
    case 'leading':
      return `${from ?? 'nobody'} -> ${process ?? '?'}`;
    case 'resigned':
      return `${who}${lasting(held)}${reason === null ? '' : `: ${reason}`}`;
    case 'resign-requested':
      return `${who}${unlessBrief('was asked to resign')}${reason === null ? '' : ` ${reason}`}`;
    case 'leader-overdue':
      return `${who}${unlessBrief('has not renewed for the lease duration')}`;
    case 'leader-renewed':
      return who;
  }
}

/** The suffix that shows the mode of a reader or a semaphore holder. Empty for an exclusive lock. */
function modeSuffix({ mode, permits }: Change): string {
  if (permits !== null) return ` (${counted(permits, 'permit')})`;
  return mode === 'shared' ? ' (reader)' : '';
}

/**
 * Returns the prefix that shows the previous holder. Empty if the new holder shares a read lock or semaphore with
 * existing holders.
 */
function previousHolder({ from, mode }: Change): string {
  if (from !== null) return `${from} -> `;
  return mode === null || mode === 'exclusive' ? 'nobody -> ' : '';
}

function after(span: string | undefined): string {
  return span === undefined ? '' : `, after ${span}`;
}

function lasting(span: string | undefined): string {
  return span === undefined ? '' : `, for ${span}`;
}

function spanText(seconds: number | null): string | undefined {
  if (seconds === null) return undefined;
  if (seconds < 1) return `${Math.round(seconds * 1_000)}ms`;
  return seconds < 10 ? `${seconds.toFixed(1)}s` : durationText(seconds);
}
