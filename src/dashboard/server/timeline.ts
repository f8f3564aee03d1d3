import type { Snapshot } from '../../inspect/snapshot.ts';
import type { Change, ElectionView, LockView, View } from '../../inspect/views.ts';
import {
  parseTimestamp,
  nameInLock,
  type Action,
  type Span,
  type Wait,
  type Waiter,
} from '../shared/messages.ts';

/** How many changes are kept per lock or election. */
const MAX_CHANGES = 100;
/** A wait that ended without a grant is evicted first, unless it is among this many latest changes. */
const LATEST_CHANGES = 20;
/** The maximum number of locks and elections that have a history. */
const MAX_SUBJECTS = 2_000;

/**
 * A period in the timeline, with the holder's attempt id. When the lock is later released or lost, the id identifies
 * the period to end.
 */
interface TrackedSpan extends Span {
  readonly attempt: string | null;
}

const START_TYPES = new Set<Change['type']>(['acquired', 'granted', 'leading']);
const END_TYPES = new Set<Change['type']>(['released', 'lost', 'resigned']);
const WAIT_ENDINGS: Readonly<Partial<Record<Change['type'], string>>> = {
  granted: 'granted',
  'gave-up': 'gave up',
  dropped: 'dropped',
};

/** Records the holders and waiters of each lock, and the leaders of each election. The history outlives the Lease. */
export class History {
  readonly #changes = new Map<string, Change[]>();
  /** For each session whose Pod was deleted from this dashboard, the time of the deletion. */
  readonly #deleted = new Map<string, number>();
  /** The attempts whose lock was taken from this dashboard. A Lease does not show that. */
  readonly #taken = new Set<string>();

  add(change: Change): void {
    const { type } = change;
    if (!START_TYPES.has(type) && !END_TYPES.has(type) && !(type in WAIT_ENDINGS)) return;
    const key = keyOf(change);
    const changes = this.#changes.get(key) ?? [];
    changes.push(change);
    if (changes.length > MAX_CHANGES) {
      // Thousands of waiters may give up at once. They must not evict the holders.
      const abandoned = changes.findIndex(({ type }) => type === 'gave-up' || type === 'dropped');
      changes.splice(
        abandoned === -1 || abandoned > MAX_CHANGES - LATEST_CHANGES ? 0 : abandoned,
        1,
      );
    }
    // Reinsert the key to keep the map in LRU order. The history that has been unchanged for the longest time is
    // evicted first.
    this.#changes.delete(key);
    this.#changes.set(key, changes);
    if (this.#changes.size <= MAX_SUBJECTS) return;
    const [oldest = ''] = this.#changes.keys();
    this.#changes.delete(oldest);
  }

  of(subject: Pick<Change, 'namespace' | 'lease'>): readonly Change[] {
    const changes = this.#changes.get(keyOf(subject)) ?? [];
    return changes.map((change) => {
      const { namespace, attempt, session, time, type } = change;
      if (END_TYPES.has(type) && this.#taken.has(`${namespace}/${attempt ?? ''}`))
        return { ...change, type: 'lost', reason: 'taken by force' };
      const at = this.#deleted.get(`${namespace}/${session ?? ''}`) ?? Infinity;
      const isAfter = END_TYPES.has(type) && Date.parse(time) >= at;
      return isAfter
        ? { ...change, type: 'released', reason: 'its Pod was deleted from this dashboard' }
        : change;
    });
  }

  takenByForce({ namespace, attempt }: Action): void {
    if (attempt !== undefined) this.#taken.add(`${namespace}/${attempt}`);
  }

  /**
   * Records that the user deleted a Pod. When the Pod's locks are released, the timeline shows the deletion as the
   * reason.
   */
  podDeleted({ namespace, target, lockingPod }: Action, snapshot: Snapshot, at: number): void {
    for (const one of snapshot.facts) {
      if (one.kind !== 'session') continue;
      const isInPod = one.pod === target && one.namespace === namespace;
      const isOfPod = lockingPod !== undefined && one.lockingPod === lockingPod.uid;
      if (isInPod || isOfPod) this.#deleted.set(`${one.namespace}/${one.lease}`, at);
    }
  }
}

function keyOf({ namespace, lease }: Pick<Change, 'namespace' | 'lease'>): string {
  return `${namespace}/${lease}`;
}

const ONGOING = {
  attempt: null,
  until: null,
  ending: '',
  tone: 'good',
  waitedSeconds: null,
} as const;

/** Builds the holder timeline, newest first, from the observed changes and the current Lease. */
export function spansOf(changes: readonly Change[], view: View | undefined): Span[] {
  const spans: TrackedSpan[] = [];
  for (const change of changes) {
    const { type, attempt, process, from, time, waitedSeconds } = change;
    const who = whoOf(change);
    // A new leader has taken over, which ends the previous leader's span.
    if (type === 'leading' && from !== null) {
      const successor = change.reason ?? `followed by ${process ?? 'another leader'}`;
      endSpan(spans, change, from, from === process ? 'elected again' : successor);
    }
    if (START_TYPES.has(type)) {
      spans.push({ ...ONGOING, attempt, who, since: parseTimestamp(time), waitedSeconds });
    } else if (END_TYPES.has(type)) endSpan(spans, change, who, endingOf(change));
  }
  const known =
    view?.kind === 'Lock' ? holderSpans(view) : view?.kind === 'Election' ? leaderSpans(view) : [];
  const missing = known.filter((one) => !spans.some((span) => isSame(span, one)));
  return [...missing, ...spans]
    .sort((a, b) => (b.since ?? 0) - (a.since ?? 0))
    .map(({ attempt: _, ...span }) => span);
}

/** Returns the waits that have ended, followed by those of the current waiters. */
export function waitsOf(changes: readonly Change[], waiters: readonly Waiter[]): Wait[] {
  const ended = changes.flatMap((change): Wait[] => {
    const { type, time, waitedSeconds } = change;
    const ending = WAIT_ENDINGS[type];
    const until = parseTimestamp(time);
    if (ending === undefined || until === null || waitedSeconds === null) return [];
    return [{ who: whoOf(change), since: until - waitedSeconds * 1_000, until, ending }];
  });
  const current = waiters.flatMap(({ name, since }): Wait[] =>
    since === null ? [] : [{ who: name, since, until: null, ending: '' }],
  );
  return [...ended, ...current];
}

function whoOf({ podLock, process, session, namespace }: Change): string {
  return nameInLock({ podLock, process, pod: null, session: session ?? 'unknown' }, namespace);
}

function isSame(span: TrackedSpan, known: TrackedSpan): boolean {
  if (known.attempt !== null) return span.attempt === known.attempt;
  return span.who === known.who && (span.until === null) === (known.until === null);
}

/** Ends a holder's period in the timeline. If the start of that period was not observed, adds a complete period. */
function endSpan(spans: TrackedSpan[], change: Change, who: string, ending: string): void {
  const { attempt, time, heldSeconds, type, reason } = change;
  const until = parseTimestamp(time);
  const since = until === null || heldSeconds === null ? null : until - heldSeconds * 1_000;
  const at = spans.findLastIndex((span) => span.until === null && span.attempt === attempt);
  const span = spans[at] ?? { ...ONGOING, attempt, who, since };
  // The reason of a new term says why the previous leader has lost the Lease.
  const isLost = type === 'lost' || (type === 'leading' && ending === reason);
  const ended: TrackedSpan = { ...span, until, ending, tone: isLost ? 'bad' : 'quiet' };
  if (at === -1) spans.push(ended);
  else spans[at] = ended;
}

function endingOf({ type, reason }: Change): string {
  if (type === 'lost') return `lost: ${reason ?? 'the holder has died'}`;
  if (type === 'released') return reason ?? type;
  return reason === null ? 'resigned' : `resigned: ${reason}`;
}

function holderSpans({ holders, namespace }: LockView): TrackedSpan[] {
  return holders.map((holder) => {
    const { attempt, since } = holder;
    return {
      ...ONGOING,
      attempt,
      who: nameInLock(holder, namespace),
      since: parseTimestamp(since),
    };
  });
}

/** Returns spans for the current and the previous term, which are both recorded in the Lease. */
function leaderSpans({ leader, since, last }: ElectionView): TrackedSpan[] {
  const now = leader === null ? [] : [{ ...ONGOING, who: leader, since: parseTimestamp(since) }];
  if (!last) return now;
  const isSilent = last.reason === 'silent';
  const earlier: TrackedSpan = {
    ...ONGOING,
    who: last.leader,
    since: parseTimestamp(last.since),
    until: parseTimestamp(last.ended),
    ending: isSilent ? 'stopped renewing' : last.reason,
    tone: isSilent ? 'bad' : 'quiet',
  };
  return [...now, earlier];
}
