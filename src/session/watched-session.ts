import { pause } from '../util/clock.ts';
import type { Entry } from '../protocol/entry.ts';
import { microTime, type Lease } from '../protocol/lease.ts';
import { lockDelayOf } from '../protocol/lock-delay.ts';
import type { Parts } from '../util/parts.ts';
import {
  blanked,
  heartbeat,
  isBlank,
  isSession,
  renewedAtServer,
  voidAttempts,
} from '../protocol/session-lease.ts';
import { Sighting } from '../util/sighting.ts';
import { REVOKER, type LeaseApi } from '../kube/lease/lease-api.ts';
import { LeaseView } from '../kube/lease/lease-view.ts';
import { isMissing } from '../kube/outcome.ts';

/** By turn, how much longer than its ttl a session may go without a renewal before it is revoked. */
const STAGGER_MS = 150;
/** After a revocation that failed; doubled each time. */
const FIRST_RETRY_MS = 100;
const MOST_RETRY_MS = 5_000;

/**
 * The session of another process, as this process sees it.
 *
 *     may be alive --found blank--> dead
 *     may be alive --no renewal seen for a ttl, then revoked by this process--> dead
 *     may be alive --missing for a ttl--> dead
 *
 * A dead session stays dead.
 */
export class WatchedSession {
  readonly name: string;
  readonly uid: string;
  readonly #api: LeaseApi;
  readonly #parts: Parts;
  readonly #changed: () => void;
  readonly #revoked: (lease: Lease, keepFor: number) => void;
  readonly #view: LeaseView;
  /** Of its {@link heartbeat}. */
  readonly #sighting = new Sighting();
  #ttl = 0;
  #diedAt: number | undefined;
  #longestDelay = 0;
  #void: ReadonlySet<string> = new Set();
  #followers = 0;
  #cancelCheck: () => void = () => undefined;
  #checking = false;
  /** The proofs under way, by the signals of their callers. */
  readonly #proofs = new Map<AbortSignal | undefined, Promise<void>>();
  #retry = 0;
  #turn = 0;
  #lock = '';

  /**
   * @param changed - called when the session has died, or disowned an attempt
   * @param revoked - called when this process has revoked it: nobody needs the blank Lease after `keepFor` milliseconds
   */
  constructor(
    api: LeaseApi,
    parts: Parts,
    { session, sessionUid }: Entry,
    changed: () => void,
    revoked: (lease: Lease, keepFor: number) => void,
  ) {
    this.name = session;
    this.uid = sessionUid;
    this.#api = api;
    this.#parts = parts;
    this.#changed = changed;
    this.#revoked = revoked;
    this.#view = new LeaseView(api, session, parts);
    this.#view.subscribe(() => {
      // An event that cannot be read says nothing, least of all that there is no session.
      const state = this.#view.state();
      if (state) this.#take(state.lease);
    });
  }

  /** Milliseconds since this process first saw its death; undefined while it may be alive. */
  get deadFor(): number | undefined {
    return this.#diedAt === undefined ? undefined : this.#parts.clock.now() - this.#diedAt;
  }

  /** For how many milliseconds it was not renewed; undefined while nobody watches that, and after its death. */
  get silence(): number | undefined {
    const { since } = this.#sighting;
    if (since === undefined || !this.#view.synced || this.#isDead()) return undefined;
    return this.#parts.clock.now() - since;
  }

  /** Which renewal was seen last; `missing` if there is no such session. Undefined if nothing was seen yet. */
  get lastSeen(): string | undefined {
    return this.#sighting.seen;
  }

  get isFollowed(): boolean {
    return this.#followers > 0;
  }

  isVoid(attempt: string): boolean {
    return this.#void.has(attempt);
  }

  /** The lock for which it is observed, for the log. */
  set lock(name: string) {
    this.#lock = name;
  }

  /** Watches the session, and revokes it if it is not renewed for a ttl. The observer with the lowest turn is first. */
  follow(entry: Entry, turn: number): () => void {
    this.#heed(entry);
    this.#turn = turn;
    this.#followers += 1;
    if (this.#followers === 1 && !this.#isDead()) this.#view.startWatch();
    this.#schedule();
    let following = true;
    return () => {
      if (!following) return;
      following = false;
      this.#followers -= 1;
      if (this.#followers === 0) this.stop();
    };
  }

  /** Stops the watch. What was seen stays: the next one to follow the session goes on from there. */
  stop(): void {
    this.#view.stopWatch();
    this.#view.forget();
    this.#cancelCheck();
  }

  /**
   * Proves the session dead if that is possible within a ttl, and revokes it. For callers that try only once.
   * Waits only if the last renewal was over two ttl ago by the API server's clock. Calls with the same signal
   * share their requests.
   */
  async proveDead(entry: Entry, signal?: AbortSignal): Promise<void> {
    if (this.#isDead()) return;
    this.#heed(entry);
    let proof = this.#proofs.get(signal);
    if (!proof) {
      proof = this.#prove(signal).finally(() => this.#proofs.delete(signal));
      this.#proofs.set(signal, proof);
    }
    await proof;
  }

  async #prove(signal: AbortSignal | undefined): Promise<void> {
    const first = await this.#read(signal);
    if (!first || this.#isDead()) return;
    const wait = this.#untilProven(first.lease, first.serverTime);
    if (wait === undefined) return;
    if (wait > 0) {
      const before = this.#sighting.seen;
      await pause(this.#parts.clock, wait, signal);
      if (signal?.aborted || !(await this.#read(signal))) return;
      if (this.#sighting.seen !== before) return;
    }
    await this.#declareDead();
  }

  /** Whether the session was renewed within its ttl, by the API server's clock. This is a hint and no proof. */
  async seemsAlive(entry: Entry, signal?: AbortSignal): Promise<boolean> {
    this.#heed(entry);
    const read = await this.#read(signal);
    if (!read?.lease || this.#isDead() || read.lease.metadata.uid !== this.uid) return false;
    const renewedAt = renewedAtServer(read.lease);
    if (renewedAt === undefined || read.serverTime === undefined) return false;
    return read.serverTime - renewedAt <= this.#ttl;
  }

  /** A call, not a property: the compiler takes what a property said before an await for lasting. */
  #isDead(): boolean {
    return this.#diedAt !== undefined;
  }

  #heed(entry: Entry): void {
    this.#ttl = Math.max(this.#ttl, entry.ttl * 1_000);
    this.#longestDelay = Math.max(this.#longestDelay, lockDelayOf(entry));
  }

  /** How much longer it must go without a renewal to be proven dead; undefined when it may be alive. */
  #untilProven(lease: Lease | undefined, serverTime: number | undefined): number | undefined {
    const { clock } = this.#parts;
    const seenFor = clock.now() - (this.#sighting.since ?? clock.now());
    // A missing session says nothing of when its owner last renewed it.
    if (this.#sighting.seen === 'missing' || seenFor >= this.#ttl) return this.#ttl - seenFor;
    const renewedAt = lease && renewedAtServer(lease);
    if (renewedAt === undefined || serverTime === undefined) return undefined;
    // This says only whether the wait is worth it. It is no proof: API servers may have different clocks.
    if (serverTime - renewedAt <= 2 * this.#ttl) return undefined;
    return this.#ttl - seenFor;
  }

  #take(lease: Lease | undefined): void {
    if (this.#isDead()) return;
    this.#sighting.see(heartbeat(lease, this.uid), this.#parts.clock.now());
    if (lease?.metadata.uid === this.uid) {
      this.#ttl = Math.max(this.#ttl, (lease.spec?.leaseDurationSeconds ?? 0) * 1_000);
      const found = voidAttempts(lease);
      if (found.size > this.#void.size) {
        this.#void = found;
        this.#changed();
      }
      if (isBlank(lease) && isSession(lease)) {
        this.#die();
        return;
      }
    }
    this.#schedule();
  }

  #die(): void {
    this.#diedAt = this.#parts.clock.now();
    this.stop();
    this.#changed();
  }

  #schedule(): void {
    this.#cancelCheck();
    const since = this.#sighting.since;
    if (since === undefined || this.#isDead() || !this.isFollowed) return;
    const spread = (this.#turn + this.#parts.random()) * STAGGER_MS;
    const delay = since + this.#ttl + spread - this.#parts.clock.now();
    const wait = Math.max(1, this.#retry, delay);
    this.#cancelCheck = this.#parts.clock.schedule(wait, () => void this.#check());
  }

  /** No renewal was seen for a ttl: reads the session once more, then revokes it. */
  async #check(): Promise<void> {
    if (this.#checking || this.#isDead()) return;
    this.#checking = true;
    try {
      const read = await this.#read();
      const since = this.#sighting.since;
      if (this.#isDead() || since === undefined || !this.isFollowed) return;
      if (this.#parts.clock.now() - since < this.#ttl) {
        this.#retry = 0;
        return;
      }
      // Only a read can prove it missing, as no compare-and-swap follows.
      if (read || this.#sighting.seen !== 'missing') await this.#declareDead();
      this.#retry = Math.min(MOST_RETRY_MS, Math.max(FIRST_RETRY_MS, this.#retry * 2));
    } finally {
      this.#checking = false;
      this.#schedule();
    }
  }

  /** Returns undefined if the API server does not say whether there is such a session. */
  async #read(
    signal?: AbortSignal,
  ): Promise<{ lease: Lease | undefined; serverTime: number | undefined } | undefined> {
    const outcome = await this.#view.read({ signal });
    if (outcome.kind !== 'done' && !isMissing(outcome)) return undefined;
    const found = outcome.kind === 'done' ? outcome : undefined;
    this.#take(found?.body);
    return { lease: found?.body, serverTime: found?.serverTime };
  }

  async #declareDead(): Promise<void> {
    if (this.#sighting.seen === 'missing') this.#die();
    else await this.#revoke();
  }

  /** Blanks the session by compare-and-swap on the version with the old heartbeat. */
  async #revoke(): Promise<void> {
    const lease = this.#view.state()?.lease;
    const since = this.#sighting.since;
    if (!lease || since === undefined || lease.metadata.uid !== this.uid) return;
    if (heartbeat(lease, this.uid) !== this.#sighting.seen) return;
    if (!isSession(lease)) {
      const detail = 'an entry names it as its session and it has not the role of one';
      this.#parts.observe({ type: 'unreadable', lease: this.name, detail });
      return;
    }
    const unseenMs = Math.round(this.#parts.clock.now() - since);
    const blank = blanked(lease, microTime(this.#parts.clock.wall()));
    const outcome = await this.#api.replace(blank, { fieldManager: REVOKER.waiter });
    if (outcome.kind !== 'done') {
      await this.#read();
      return;
    }
    const lock = this.#lock;
    const proof = 'unseen for a ttl';
    this.#parts.observe({ type: 'session-revoked', session: this.name, lock, unseenMs, proof });
    // The blank Lease stays for those who look later: they count their lock-delay from then on.
    this.#revoked(outcome.body, this.#ttl + this.#longestDelay);
    this.#take(outcome.body);
  }
}
