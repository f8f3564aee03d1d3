import { unlessThrown } from '../util/errors.ts';
import { objectOf, optional, text } from '../util/json-fields.ts';
import { exactTermOf } from './election-lease.ts';
import { annotated, LEADER_POD_ANNOTATION, type Lease } from './lease.ts';

/** Where the leader of an election runs. The Pod is in the namespace of the Lease. */
export interface LeaderPod {
  readonly uid: string;
  /** A name, `ANY_CONTAINER` or `UNKNOWN_CONTAINER`. Undefined if the leader knows only its Pod. */
  readonly container: string | undefined;
  /** The leader's `crashDelay`. Undefined for the default. */
  readonly crashDelayMs?: number | undefined;
}

/** Names the Pod that writes this state of the Lease. A leader must do so in each write. */
export function withLeaderPod(lease: Lease, pod: LeaderPod | undefined): Lease {
  if (!pod) return lease;
  const { uid, container, crashDelayMs } = pod;
  const note = { v: 1, uid, container, crashDelayMs, renewal: renewalOf(lease) };
  return annotated(lease, { [LEADER_POD_ANNOTATION]: JSON.stringify(note) });
}

/** Returns undefined unless the last renewal wrote the annotation, because other libraries keep an old one. */
export function leaderPodOf(lease: Lease): LeaderPod | undefined {
  const written = lease.metadata.annotations?.[LEADER_POD_ANNOTATION];
  if (written === undefined) return undefined;
  return unlessThrown(() => {
    const note = objectOf(JSON.parse(written));
    if (note.v !== 1 || note.renewal !== renewalOf(lease)) return undefined;
    const pod = { uid: text(note.uid), container: optional(note.container, text) };
    const { crashDelayMs } = note;
    return typeof crashDelayMs === 'number' && crashDelayMs >= 0 ? { ...pod, crashDelayMs } : pod;
  });
}

/** Includes `renewTime`, because client-go continues the term of another process that has the same identity. */
function renewalOf(lease: Lease): string {
  return `${exactTermOf(lease)}/${lease.spec?.renewTime ?? ''}`;
}
