import { editText } from '../../protocol/edited-reservation.ts';
import { jobText, podText } from '../../protocol/pod-lock/pod-text.ts';
import { reservedByText } from '../../protocol/reservation.ts';
import type { Holder, PodRef, ProcessHolder, ReservationHolder } from './holder.ts';

/**
 * Where a name appears.
 *
 * - `table`: `ls` and the queue in `describe`, which name the session that other commands take.
 * - `label`: the dashboard, which prefers the Pod of a process.
 * - `cause`: the cause of a problem.
 * - `message`: errors and warnings of waiters, and the output of repairs.
 * - `event`: the Events of waiting Pods and Jobs, which prefer the Job of a Pod.
 */
type NameStyle = 'table' | 'label' | 'cause' | 'message' | 'event';

/** @param lockNamespace - a Pod or Job outside this namespace is named with its own */
export function holderName(holder: Holder, style: NameStyle, lockNamespace = ''): string {
  switch (holder.kind) {
    case 'process':
      return processNameIn(style, holder);
    case 'pod':
      return podNameIn(style, holder.pod, lockNamespace);
    case 'reservation':
      return reservationNameIn(style, holder);
  }
}

/** The name by which a person finds a process, in order to stop it. */
export function processName({ pod, process, session }: Omit<ProcessHolder, 'kind'>): string {
  return pod ?? process ?? session;
}

function processNameIn(style: NameStyle, holder: ProcessHolder): string {
  switch (style) {
    case 'table':
      return holder.session || '?';
    case 'label':
      return processName(holder);
    case 'cause':
      return holder.process ?? holder.session;
    case 'message':
      return holder.session;
    case 'event':
      return `session ${holder.session}`;
  }
}

function podNameIn(style: NameStyle, pod: PodRef, lockNamespace: string): string {
  const { namespace, job } = pod;
  if (style !== 'event' || job === undefined) return podText(pod, lockNamespace);
  return jobText({ namespace, name: typeof job === 'string' ? job : job.name }, lockNamespace);
}

function reservationNameIn(style: NameStyle, holder: ReservationHolder): string {
  switch (style) {
    case 'table':
    case 'label':
      return holder.owner;
    case 'cause':
      return `a reservation of ${holder.owner}`;
    case 'message':
    case 'event':
      return `a reservation of ${reservedByText(holder)}`;
  }
}

/** What a reservation is, for the line that shows the state of another holder's session. */
export function reservationText({ edit }: ReservationHolder): string {
  return `a reservation, ${edit ? `but ${editText(edit)}` : 'which does not expire'}`;
}

/** The clause that a message adds about an edited reservation. Empty for an intact one. */
export function editClause({ edit }: ReservationHolder): string {
  return edit ? `, but ${editText(edit)}` : '';
}
