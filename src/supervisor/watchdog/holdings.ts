import { isDeepStrictEqual } from 'node:util';
import type { Cluster } from '../../kube/cluster.ts';
import { snapshotOf, type AccessSnapshot } from '../../kube/config/access-snapshot.ts';
import type { AnnouncedSession, AnnouncedTerm, Announcer } from '../../kube/lease/announcer.ts';
import type { AnnouncedAttempt, Announced } from '../announcements.ts';

/** How often the credentials are copied, because tokens expire while a command runs. */
const REFRESH_MS = 10_000;

/** What the watchdog needs to release the locks and terms of a dead leasehold. */
export interface HoldingsSnapshot extends Pick<Announced, 'sessions' | 'terms'> {
  readonly access: AccessSnapshot;
}

/** The sessions, attempts and terms of the client of `exec` or `elect`. */
export class Holdings implements Announcer {
  /** Called after each change of {@link snapshot}. */
  onChange: () => void = () => undefined;
  #cluster: Cluster | undefined;
  #access: AccessSnapshot | undefined;
  readonly #sessions = new Map<string, AnnouncedSession>();
  readonly #attempts = new Map<string, AnnouncedAttempt & { readonly session: string }>();
  readonly #terms = new Map<string, AnnouncedTerm>();

  /** Pass this as the client's option `announcerFor`. */
  readonly announcerFor = (cluster: Cluster): Announcer => {
    this.#cluster = cluster;
    void this.#copyAccess(cluster);
    return this;
  };

  get cluster(): Cluster | undefined {
    return this.#cluster;
  }

  get sessions(): Announced['sessions'] {
    return [...this.#sessions.values()].map((session) => ({
      ...session,
      attempts: [...this.#attempts.values()].filter((one) => one.session === session.name),
    }));
  }

  get terms(): readonly AnnouncedTerm[] {
    return [...this.#terms.values()];
  }

  get snapshot(): HoldingsSnapshot | undefined {
    return this.#access && { access: this.#access, sessions: this.sessions, terms: this.terms };
  }

  sessionBegan({ name, uid, ttl, crashDelayMs }: AnnouncedSession): void {
    this.#sessions.set(name, { name, uid, ttl, crashDelayMs });
    this.onChange();
  }

  sessionEnded(session: string): void {
    this.#sessions.delete(session);
    this.onChange();
  }

  attemptBegan(session: string, id: string, lock: string): void {
    this.#attempts.set(id, { session, id, lock });
    this.onChange();
  }

  attemptSettled(id: string): void {
    this.#attempts.delete(id);
    this.onChange();
  }

  termBegan(term: AnnouncedTerm): void {
    this.#terms.set(term.election, term);
    this.onChange();
  }

  termEnded(election: string, acquireTime: string): void {
    if (this.#terms.get(election)?.acquireTime === acquireTime) this.#terms.delete(election);
    this.onChange();
  }

  async #copyAccess(cluster: Cluster): Promise<void> {
    // The client reports a failure of the credentials itself.
    const access = await snapshotOf(cluster.access, cluster.namespace).catch(() => this.#access);
    if (cluster !== this.#cluster) return;
    setTimeout(() => void this.#copyAccess(cluster), REFRESH_MS).unref();
    if (isDeepStrictEqual(access, this.#access)) return;
    this.#access = access;
    this.onChange();
  }
}
