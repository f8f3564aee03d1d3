import type { ReservationHolder } from '../../../diagnosis/holder/holder.ts';
import type { Problem } from '../../../diagnosis/problem.ts';
import type {
  ElectionView,
  LockServerView,
  LockView,
  ScheduleView,
  StateView,
} from '../../../inspect/views.ts';
import type { EventList } from '../../../inspect/surroundings.ts';
import { stateCell } from '../../output/state-cell.ts';
import { paintStdout } from '../../../cli-runtime/output/paint.ts';
import { momentText } from '../../output/schedule-lines.ts';
import { durationText, formatIfSet, printable } from '../../../cli-runtime/output/text.ts';

/** Additional input for `leasehold describe`. The object's own Lease does not contain this information. */
export interface DescribeContext extends EventList {
  readonly nodes: ReadonlyMap<string, string>;
  readonly problems: readonly Problem[];
  /** The API server's time, in milliseconds since the epoch. */
  readonly at: number;
}

/** The label and text of an output field. A field without text is omitted. */
export type Field = readonly [name: string, text: string | undefined];

export function reservationFields({ owner, reason }: ReservationHolder, indent = ''): Field[] {
  return [
    [`${indent}Owner`, printable(owner)],
    [`${indent}Reason`, formatIfSet(reason, printable)],
  ];
}

export function whereFields(
  view: LockView | ElectionView | ScheduleView | StateView | LockServerView,
): Field[] {
  const { namespace, name, lease } = view;
  if (view.kind === 'Lock' && view.server !== undefined) {
    return [
      ['Namespace', namespace],
      ['Server', printable(view.server)],
    ];
  }
  return [
    ['Namespace', namespace],
    ['Lease', lease === name ? undefined : lease],
  ];
}

export function processText(
  { process, pod }: { readonly process: string | null; readonly pod: string | null },
  { nodes }: DescribeContext,
): string {
  if (process === null) return 'unknown';
  const node = pod === null ? undefined : nodes.get(pod);
  const where = node === undefined ? '' : ` on node ${printable(node)}`;
  if (pod === null) return printable(process);
  return pod === process
    ? `Pod ${printable(pod)}${where}`
    : `${printable(process)}, Pod ${printable(pod)}${where}`;
}

export function coloured(state: string): string {
  const { text, colour } = stateCell(state);
  return colour === undefined ? text : paintStdout(colour, text);
}

export function sinceText(seconds: number | null, moment: string | null): string {
  if (seconds === null || moment === null) return 'the Lease has no start time';
  return `for ${durationText(seconds)}, since ${momentText(moment)}`;
}

export function agoText(seconds: number | null, moment: string | null): string {
  if (seconds === null || moment === null) return 'never, according to the Lease';
  return `${durationText(seconds)} ago, at ${momentText(moment)}`;
}

export const FIELD_WIDTH = 11;

export function* fieldLines(fields: readonly Field[]): Generator<string> {
  for (const [name, text] of fields) {
    if (text !== undefined) yield `${paintStdout('dim', name.padEnd(FIELD_WIDTH))} ${text}`;
  }
}
