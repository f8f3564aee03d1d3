import { statedDuration } from '../../../protocol/election-lease.ts';
import {
  ENABLED,
  HOLDER_PRINCIPAL_ANNOTATION,
  LEADER_LABEL_LABEL,
  ROLE_LABEL,
  type Lease,
} from '../../../protocol/lease.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { Backlog } from '../../work-queue.ts';
import type { Context } from '../../context.ts';
import { Mirror, keyOfName } from '../../cache/store.ts';

/** Selects the elections whose leaders' Pods are labelled. Sessions and locks never match. */
export const LED_ELECTIONS = `${LEADER_LABEL_LABEL}=${ENABLED},!${ROLE_LABEL}`;

/** client-go's default, for a Lease that names no duration. */
const FALLBACK_SECONDS = 15;
const RETRY_MS = 1_000;

interface LedElection {
  readonly namespace: string;
  readonly name: string;
  /** Empty if nobody leads, or if the leader has not renewed for the duration. */
  readonly holder: string;
  readonly principal: string | undefined;
  /** Changes with every renewal. */
  readonly beat: string;
  /** After this time without a renewal the leader has lost its Lease: milliseconds. */
  readonly duration: number;
  /** Since when the heartbeat has been the same, by our clock. */
  readonly since: number;
  /** Since when the holder has been empty, by our clock. */
  readonly vacantSince: number | undefined;
}

/** The elections as a watch reports them, without leaders that do not renew. */
export class LedElections extends Mirror<LedElection> {
  readonly #parts: Pick<Context, 'apiOf' | 'clock'>;
  /** Elections by key: when their leader may have expired. */
  readonly #due: Backlog<string>;

  constructor(parts: Pick<Context, 'apiOf' | 'clock'>) {
    super();
    this.#parts = parts;
    this.#due = new Backlog(parts.clock);
  }

  /** Finds leaders that do not renew until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#due.run(signal, async ([key = '']) => this.#check(key));
  }

  /** Returns undefined for a malformed Lease. */
  read(lease: Lease): LedElection | undefined {
    const { namespace, name, uid = '', annotations = {} } = lease.metadata;
    if (typeof namespace !== 'string' || typeof name !== 'string') return undefined;
    const holder = lease.spec?.holderIdentity ?? '';
    const now = this.#parts.clock.now();
    return {
      namespace,
      name,
      holder,
      principal: annotations[HOLDER_PRINCIPAL_ANNOTATION],
      beat: `${uid} ${holder} ${lease.spec?.renewTime ?? ''}`,
      duration: statedDuration(lease, FALLBACK_SECONDS),
      since: now,
      vacantSince: holder === '' ? now : undefined,
    };
  }

  namespaces(): Set<string> {
    return new Set([...this.all()].map(({ namespace }) => namespace));
  }

  override written(election: LedElection, isAfterGap?: boolean): void {
    const key = keyOfName(election);
    const before = this.get(key);
    const isRenewed = before?.beat !== election.beat;
    // Without a renewal, a leader that has expired stays so.
    const { holder, since, vacantSince } = isRenewed ? election : before;
    const vacant = holder === '' ? (before?.vacantSince ?? vacantSince) : undefined;
    super.written({ ...election, holder, since, vacantSince: vacant }, isAfterGap);
    // A renewal does not move an earlier check, which computes the remaining time.
    if (holder !== '') this.#due.addLater(key, election.duration);
  }

  async #check(key: string): Promise<void> {
    const election = this.get(key);
    if (!election || election.holder === '') return;
    const { namespace, name, beat, since, duration } = election;
    const left = since + duration - this.#parts.clock.now();
    if (left > 0) {
      this.#due.addLater(key, left);
      return;
    }
    // The watch may be behind, so read the Lease before its leader is taken for gone.
    const read = await this.#parts.apiOf(namespace).get(name);
    // The watch has reported a renewal meanwhile.
    if (this.get(key)?.beat !== beat) return;
    if (read.kind !== 'done' && !isMissing(read)) {
      this.#due.addLater(key, RETRY_MS);
      return;
    }
    const now = read.kind === 'done' && isLed(read.body) ? this.read(read.body) : undefined;
    if (!now) this.forget(key);
    else if (now.beat !== beat) this.written(now);
    else super.written({ ...now, holder: '', vacantSince: now.since, since });
  }
}

/** The condition of {@link LED_ELECTIONS}. */
function isLed({ metadata: { labels = {} } }: Lease): boolean {
  return labels[LEADER_LABEL_LABEL] === ENABLED && labels[ROLE_LABEL] === undefined;
}
