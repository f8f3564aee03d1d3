import type { Cluster } from '../../kube/cluster.ts';
import { needsLogin } from '../../kube/status-error.ts';
import { LiveView, type LiveViewListener } from '../../inspect/live-view.ts';
import type { Snapshot } from '../../inspect/snapshot.ts';
import { listError } from '../../kube/lease/lease-list.ts';
import {
  keyOf,
  type Link,
  type Message,
  type News,
  type ServicePods,
  type SubjectId,
} from '../shared/messages.ts';
import { Picture } from './picture.ts';
import { lookAround, NOTHING_KNOWN } from './look-around.ts';
import { History } from './timeline.ts';

const SOONEST_MS = 200;
/** The maximum fraction of time spent on updating the view model. */
const SHARE = 1 / 5;
/** A view model younger than this is sent to a new page without updating it first. */
const FRESH_MS = 3_000;
const LOOK_AROUND_EVERY_MS = 15_000;

type Listener = (message: Message) => void;

/** Watches the Leases and sends changes to all open pages. Does not update the view model while no page is open. */
export class Feed {
  readonly history = new History();
  readonly #cluster: Cluster;
  readonly #view: LiveView;
  readonly #picture = new Picture();
  readonly #listeners = new Set<Listener>();
  readonly #touched = new Set<string>();
  readonly #listed = Promise.withResolvers<undefined>();
  #known = NOTHING_KNOWN;
  #link: Link = { works: true, since: null, why: '' };
  #drawNotBefore = 0;
  #checkNotBefore = 0;
  #drawnAt = -Infinity;
  #isDrawPlanned = false;
  #lookedAroundAt = -Infinity;

  constructor(cluster: Cluster, namespace: string | undefined) {
    const { transport: requests, clock } = cluster;
    this.#cluster = cluster;
    const listener: LiveViewListener = {
      changed: (change) => this.history.add(change),
      listed: () => {
        this.#restore();
        // Prepare the view model before the browser first requests it.
        if (this.#drawnAt === -Infinity) this.#draw();
        this.#listed.resolve(undefined);
        this.#planDraw();
      },
      touched: ({ kind, lease, namespace: own }) => {
        this.#touched.add(`${own}/${lease}`);
        // Heartbeats are too frequent to update for. The tick each second detects missed heartbeats.
        if (kind !== 'session' && kind !== 'other') this.#planDraw();
      },
      stale: (failure) => {
        const since = this.#view.staleSince ?? null;
        const why = listError(failure, { namespace }, ['list', 'watch']).message;
        this.#link = { works: false, since, why, needsLogin: needsLogin(failure) };
        this.#tell({});
      },
      resumed: () => this.#restore(),
      tick: () => this.#tick(),
    };
    this.#view = new LiveView({ requests, clock, random: Math.random }, { namespace }, listener);
  }

  get listed(): Promise<undefined> {
    return this.#listed.promise;
  }

  snapshot(): Snapshot {
    return this.#view.snapshot();
  }

  /**
   * Runs until the signal aborts.
   *
   * @throws LeaseholdError if the first list fails, or the first watch is forbidden
   */
  run(signal: AbortSignal): Promise<void> {
    return this.#view.run(signal);
  }

  /** Sends the listener the full state, and then each change. Returns a function that unsubscribes. */
  subscribe(listener: Listener): () => void {
    const isFresh = this.#cluster.clock.now() - this.#drawnAt < FRESH_MS;
    if (this.#listeners.size === 0 && !isFresh) this.#draw();
    const { rows, troubles } = this.#picture;
    listener({ news: this.#news({ isAll: true, rows }), troubles });
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #restore(): void {
    this.#link = { works: true, since: null, why: '' };
    this.#tell({});
  }

  /** States also change as time passes, without any change of a Lease. */
  #tick(): void {
    if (this.#link.works) this.#planDraw();
    else this.#tell({});
  }

  #planDraw(): void {
    if (this.#isDrawPlanned || this.#listeners.size === 0 || !this.#link.works) return;
    this.#isDrawPlanned = true;
    const { clock } = this.#cluster;
    clock.schedule(Math.max(0, this.#drawNotBefore - clock.now()), () => {
      this.#isDrawPlanned = false;
      if (this.#listeners.size > 0 && this.#link.works) this.#draw();
    });
  }

  #draw(): void {
    const { clock } = this.#cluster;
    const began = clock.now();
    const snapshot = this.snapshot();
    const { rows, gone } = this.#picture.draw(snapshot, this.#known.pods);
    const drawn = clock.now();
    this.#drawNotBefore = drawn + Math.max(SOONEST_MS, (drawn - began) / SHARE);
    const troubles = this.#check(snapshot, drawn);
    const touched = [...this.#touched];
    this.#touched.clear();
    this.#tell({ rows, gone, touched }, troubles);
    this.#drawnAt = drawn;
    if (began - this.#lookedAroundAt < LOOK_AROUND_EVERY_MS) return;
    this.#lookedAroundAt = began;
    void lookAround(this.#cluster.transport, snapshot).then((known) => (this.#known = known));
  }

  /** Detects problems. Throttled separately from the rows, because it is slower. */
  #check(snapshot: Snapshot, at: number): Message['troubles'] {
    if (at < this.#checkNotBefore) return undefined;
    const troubles = this.#picture.check(snapshot, this.#known);
    const ended = this.#cluster.clock.now();
    this.#checkNotBefore = ended + Math.max(SOONEST_MS, (ended - at) / SHARE);
    return troubles;
  }

  #tell(changes: Partial<News>, troubles?: Message['troubles']): void {
    const message: Message = { news: this.#news(changes), troubles };
    for (const listener of this.#listeners) listener(message);
  }

  #news(changes: Partial<News>): News {
    return {
      at: this.#view.serverTime,
      link: this.#link,
      isAll: false,
      rows: [],
      gone: [],
      touched: [],
      ...changes,
    };
  }

  podsOf(subject: SubjectId): ServicePods | undefined {
    return this.#known.pods.get(keyOf(subject));
  }
}
