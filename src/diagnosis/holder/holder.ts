/**
 * The kinds of holders. Code that shows or repairs a lock switches on `Holder.kind`, so that a new kind does not
 * compile until each such place has decided on it. Waiters have the same kinds.
 */
import {
  editedReservation,
  type EditedReservation,
  type Hold,
  type ReservedSession,
} from '../../protocol/edited-reservation.ts';
import type { Entry } from '../../protocol/entry.ts';
import { podOfEntry, type EntryPod } from '../../protocol/pod-lock/entry.ts';
import type { Reservation } from '../../protocol/reservation.ts';

export type Holder<Pod extends PodRef = PodRef> =
  ProcessHolder | PodHolder<Pod> | ReservationHolder;

/** A program that renews its session. `process` and `pod` are null if they are unknown. */
export interface ProcessHolder {
  readonly kind: 'process';
  readonly session: string;
  readonly process: string | null;
  readonly pod: string | null;
}

/** A Pod for which the operator holds the lock. */
interface PodHolder<Pod extends PodRef = PodRef> {
  readonly kind: 'pod';
  readonly session: string;
  readonly pod: Pod;
}

/** A hold of `leasehold reserve`, which has no process. Only an edited one can have unknown fields. */
export type ReservationHolder = { readonly kind: 'reservation'; readonly session: string } & (
  (Reservation & { readonly edit?: undefined }) | EditedReservation
);

export interface PodRef {
  readonly namespace: string;
  readonly name: string;
  /** The Job for which the Pod holds the lock, or its name. */
  readonly job?: string | { readonly name: string };
}

/** What a session says about its owner. The fields are those of the JSON views. */
export interface SessionOwner {
  readonly process?: string | null | undefined;
  readonly pod?: string | null | undefined;
  readonly reservation?: Reservation | undefined;
  readonly editedReservation?: EditedReservation | undefined;
}

export interface HolderFields<Pod extends PodRef = PodRef> extends SessionOwner {
  readonly session: string;
  readonly podLock?: Pod | null | undefined;
}

/** Classifies the view of a holder or waiter. */
export function holderOf<Pod extends PodRef>(fields: HolderFields<Pod>): Holder<Pod> {
  const { session, podLock, process = null, pod = null } = fields;
  const reservation = fields.editedReservation ?? fields.reservation;
  if (podLock) return { kind: 'pod', session, pod: podLock };
  if (reservation) return { kind: 'reservation', session, ...reservation };
  return { kind: 'process', session, process, pod };
}

/** @param owner - without it, a reservation looks like a process, because only its session tells them apart */
export function holderOfEntry(
  entry: Pick<Entry, 'session' | 'version' | 'text'>,
  owner?: SessionOwner,
): Holder<EntryPod> {
  return holderOf({ ...owner, session: entry.session, podLock: podOfEntry(entry) });
}

/** Returns the fields that mark a reservation, or none for the session of a process or Pod. */
export function reservationOwner(
  reserved: ReservedSession | undefined,
  hold?: Hold,
): Pick<SessionOwner, 'reservation' | 'editedReservation'> {
  if (!reserved) return {};
  const edited = editedReservation(reserved, hold);
  return edited ? { editedReservation: edited } : { reservation: reserved.stored };
}

/** Classifies the view of a session. */
export function holderOfSession(
  view: SessionOwner & {
    readonly namespace: string;
    readonly lease: string;
    readonly podLock: boolean;
  },
): Holder {
  const { namespace, lease: session, process } = view;
  const podLock = view.podLock ? { namespace, name: process ?? session } : null;
  return holderOf({ ...view, session, podLock });
}

const RUNS_CLIENT: Readonly<Record<Holder['kind'], boolean>> = {
  process: true,
  pod: false,
  reservation: false,
};

/** Whether a client of leasehold acts for the holder: it renews the session, and receives requests and challenges. */
export function runsClient({ kind }: Holder): boolean {
  return RUNS_CLIENT[kind];
}
