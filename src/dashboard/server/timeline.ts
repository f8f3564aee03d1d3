import type { Snapshot } from '../../inspect/snapshot.ts';
import type { Change, ElectionView, LockView, View } from '../../inspect/views.ts';
import { momentOf, nameOfProcess, type Action, type Span } from '../shared/messages.ts';

/** Of one lock or election. */
const MOST_CHANGES = 100;
/** Locks and elections whose changes are kept. */
const MOST_SUBJECTS = 2_000;

/** A span that goes on has the attempt by which its end is found. */
interface Open extends Span {
  readonly attempt: string | null;
}

const BEGINNINGS = new Set<Change['type']>(['acquired', 'granted', 'leading']);
const ENDINGS = new Set<Change['type']>(['released', 'lost', 'resigned']);

/** Who got and lost each lock and election, also after its Lease was deleted. */
export class History {
  readonly #changes = new Map<string, Change[]>();
  /** When the Pods of sessions were deleted by this program. */
  readonly #deleted = new Map<string, number>();

  add(change: Change): void {
    if (!BEGINNINGS.has(change.type) && !ENDINGS.has(change.type)) return;
    const key = keyOf(change);
    const changes = this.#changes.get(key) ?? [];
    changes.push(change);
    if (changes.length > MOST_CHANGES) changes.shift();
    // The map is ordered by the last change.
    this.#changes.delete(key);
    this.#changes.set(key, changes);
    if (this.#changes.size <= MOST_SUBJECTS) return;
    const [oldest = ''] = this.#changes.keys();
    this.#changes.delete(oldest);
  }

  of(subject: Pick<Change, 'namespace' | 'lease'>): readonly Change[] {
    const changes = this.#changes.get(keyOf(subject)) ?? [];
    if (this.#deleted.size === 0) return changes;
    return changes.map((change) => {
      const { namespace, session, time, type } = change;
      const at = this.#deleted.get(`${namespace}/${session ?? ''}`) ?? Infinity;
      const isAfter = ENDINGS.has(type) && Date.parse(time) >= at;
      return isAfter ? { ...change, type: 'released', reason: 'its Pod was deleted here' } : change;
    });
  }

  /** Its processes release their locks from then on because of that. */
  podDeleted({ namespace, target }: Action, snapshot: Snapshot, at: number): void {
    for (const one of snapshot.facts) {
      const isIts = one.kind === 'session' && one.pod === target && one.namespace === namespace;
      if (isIts) this.#deleted.set(`${namespace}/${one.lease}`, at);
    }
  }
}

function keyOf({ namespace, lease }: Pick<Change, 'namespace' | 'lease'>): string {
  return `${namespace}/${lease}`;
}

const GOING_ON = {
  attempt: null,
  until: null,
  ending: '',
  tone: 'good',
  waitedSeconds: null,
} as const;

/** Who had it when, the latest first: from the changes that were seen, and what the Lease itself tells. */
export function spansOf(changes: readonly Change[], view: View | undefined): Span[] {
  const spans: Open[] = [];
  for (const change of changes) {
    const { type, attempt, process, session, from, time, waitedSeconds } = change;
    const who = process ?? session ?? 'unknown';
    // The next leader has taken over, so the last one is no leader any more.
    if (type === 'leading' && from !== null && from !== process) {
      end(spans, change, from, `followed by ${process ?? 'another one'}`);
    }
    if (BEGINNINGS.has(type)) {
      spans.push({ ...GOING_ON, attempt, who, since: momentOf(time), waitedSeconds });
    } else if (ENDINGS.has(type)) end(spans, change, who, endingOf(change));
  }
  const known = view?.kind === 'Lock' ? holding(view) : view?.kind === 'Election' ? led(view) : [];
  const missing = known.filter((one) => !spans.some((span) => isSame(span, one)));
  return [...missing, ...spans]
    .sort((a, b) => (b.since ?? 0) - (a.since ?? 0))
    .map(({ attempt: _, ...span }) => span);
}

function isSame(span: Open, known: Open): boolean {
  if (known.attempt !== null) return span.attempt === known.attempt;
  return span.who === known.who && (span.until === null) === (known.until === null);
}

/** Adds the span if its beginning was not seen. */
function end(spans: Open[], change: Change, who: string, ending: string): void {
  const { attempt, time, heldSeconds, type } = change;
  const until = momentOf(time);
  const since = until === null || heldSeconds === null ? null : until - heldSeconds * 1_000;
  const at = spans.findLastIndex((span) => span.until === null && span.attempt === attempt);
  const span = spans[at] ?? { ...GOING_ON, attempt, who, since };
  const ended: Open = { ...span, until, ending, tone: type === 'lost' ? 'bad' : 'quiet' };
  if (at === -1) spans.push(ended);
  else spans[at] = ended;
}

function endingOf({ type, reason }: Change): string {
  if (type === 'lost') return `lost: ${reason ?? 'its process has died'}`;
  if (type === 'released') return reason ?? type;
  return reason === null ? 'resigned' : `resigned: ${reason}`;
}

function holding({ holders }: LockView): Open[] {
  return holders.map((holder) => {
    const { attempt, since } = holder;
    return { ...GOING_ON, attempt, who: nameOfProcess(holder), since: momentOf(since) };
  });
}

/** A Lease tells of the present term, and of the one before. */
function led({ leader, since, last }: ElectionView): Open[] {
  const now = leader === null ? [] : [{ ...GOING_ON, who: leader, since: momentOf(since) }];
  if (!last) return now;
  const isSilent = last.reason === 'silent';
  const earlier: Open = {
    ...GOING_ON,
    who: last.leader,
    since: momentOf(last.since),
    until: momentOf(last.ended),
    ending: isSilent ? 'stopped renewing' : last.reason,
    tone: isSilent ? 'bad' : 'quiet',
  };
  return [...now, earlier];
}
