import { isAborted } from '../../util/abort.ts';
import { isLeaseholdError } from '../../util/errors.ts';
import { userName } from '../../kube/access-review.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { isNamespaceMissing } from '../../inspect/surroundings.ts';
import { advice } from '../../admin/output/advice.ts';
import { invocation } from '../../cli-runtime/output/command-line.ts';
import { Permissions } from './actions.ts';
import { Dialogs } from './dialogs.ts';
import { Feed } from './feed.ts';
import { LockServers } from './inside-servers.ts';
import type { Action, Message, Page, Setting, Surroundings, Trouble } from '../shared/messages.ts';
import { factsOf, pageOf } from './page.ts';
import { subjectIn } from './subjects.ts';
import { surroundingsOf } from './look-around.ts';
import type { Call, Handlers } from './web-server.ts';

export interface Choice {
  /** The namespace to show. If undefined, all namespaces that the user may read. */
  readonly namespace?: string | undefined;
  readonly isReadOnly?: boolean;
}

/** The request handlers of `leasehold dashboard`. */
export class Dashboard implements Handlers {
  readonly #cluster: Cluster;
  readonly #isReadOnly: boolean;
  readonly #permissions: Permissions;
  readonly #dialogs: Dialogs;
  readonly #servers: LockServers;
  #feed: Feed;
  #namespace: string | undefined;
  #user: string | undefined;
  #isNamespaceMissing = false;

  private constructor(cluster: Cluster, { namespace, isReadOnly = false }: Choice) {
    this.#cluster = cluster;
    this.#isReadOnly = isReadOnly;
    this.#namespace = namespace;
    this.#permissions = new Permissions(cluster.transport);
    this.#dialogs = new Dialogs(cluster, this.#permissions, () => this.#feed);
    this.#servers = new LockServers(cluster, () => this.#feed.snapshot());
    this.#feed = new Feed(cluster, this.#namespace);
  }

  /**
   * Resolves once the Leases have been listed.
   *
   * @param shutdownSignal - settles the `running` promise, which rejects if watching the Leases is forbidden
   * @throws LeaseholdError if the initial list fails
   */
  static async open(
    cluster: Cluster,
    choice: Choice,
    ending: AbortSignal,
  ): Promise<{ dashboard: Dashboard; running: Promise<void> }> {
    const dashboard = new Dashboard(cluster, choice);
    const { running } = await dashboard.#follow(ending);
    return { dashboard, running };
  }

  async close(): Promise<void> {
    this.#dialogs.close();
    await this.#servers.close();
  }

  /** Falls back to the namespace of the context if the user may not read all of them. */
  async #follow(ending: AbortSignal): Promise<{ readonly running: Promise<void> }> {
    const running = this.#feed.run(ending);
    try {
      await Promise.race([this.#feed.listed, running]);
      return { running };
    } catch (error) {
      const isForAll = this.#namespace === undefined && isLeaseholdError(error, 'FORBIDDEN');
      if (!isForAll || isAborted(ending)) throw error;
      this.#namespace = this.#cluster.namespace;
      this.#feed = new Feed(this.#cluster, this.#namespace);
      return this.#follow(ending);
    }
  }

  stream(send: (message: Message) => void): () => void {
    let latest: Message['troubles'];
    let isOpen = true;
    let worked = false;
    const sendSetting = (): void => {
      if (isOpen) send({ setting: this.#setting() });
    };
    sendSetting();
    const unsubscribe = this.#feed.subscribe((message) => {
      send(message);
      const works = message.news?.link.works ?? worked;
      // After an outage, the user may have logged in with another identity.
      if (works && !worked) void this.#identify().then(sendSetting);
      worked = works;
      const { troubles } = message;
      if (!troubles || this.#isReadOnly) return;
      latest = troubles;
      void this.#judge(troubles).then((judged) => {
        const isNew = judged.some(({ action }) => action?.forbidden !== undefined);
        if (isNew && latest === troubles) send({ troubles: judged });
      });
    });
    return () => {
      isOpen = false;
      unsubscribe();
    };
  }

  /** Looks up the user's name, and whether the namespace exists. Never rejects. */
  async #identify(): Promise<void> {
    const { transport } = this.#cluster;
    const [user, isMissing] = await Promise.all([
      userName(transport),
      this.#namespace !== undefined && isNamespaceMissing(transport, this.#namespace),
    ]);
    this.#user = user ?? this.#user;
    this.#isNamespaceMissing = isMissing;
  }

  /**
   * Adds permission checks to the problems' actions. They take extra requests, so the result follows in a later
   * message.
   */
  #judge(troubles: readonly Trouble[]): Promise<Trouble[]> {
    return Promise.all(
      troubles.map(async (trouble) => {
        const { action } = trouble;
        return action ? { ...trouble, action: await this.#permissions.judge(action) } : trouble;
      }),
    );
  }

  async answer({ method, path, body }: Call): Promise<unknown> {
    const [, first = '', ...rest] = path.split('/').map(decodeURIComponent);
    if (method === 'GET') {
      if (first === 'pages') return this.#page(rest);
      if (first === 'surroundings') return this.#surroundings(rest);
      if (first === 'found') return this.#servers.find(rest);
      if (first === 'inside') return this.#servers.inside(subjectIn(rest));
      return undefined;
    }
    if (method !== 'POST' || first !== 'repairs' || this.#isReadOnly) return undefined;
    const { action, values = {}, isYes = false } = body as Posted;
    const [id] = rest;
    if (id !== undefined) return this.#dialogs.answer(id, isYes, values);
    return action && this.#dialogs.begin(action, values);
  }

  #setting(): Setting {
    const { access, choice } = this.#cluster;
    return {
      cluster: access.source,
      // The address may contain a password.
      server: URL.parse(access.server)?.host ?? '',
      user: this.#user ?? choice?.as ?? choice?.user ?? null,
      invocation: invocation(),
      namespace: this.#namespace ?? null,
      isNamespaceMissing: this.#isNamespaceMissing,
      isReadOnly: this.#isReadOnly,
    };
  }

  async #page(words: readonly string[]): Promise<Page> {
    const subject = subjectIn(words);
    const page = pageOf(this.#feed.snapshot(), subject, this.#feed.history.of(subject));
    if (subject.kind === 'served') {
      const { view, served } = await this.#servers.page(subject);
      return { ...page, view, served, advice: view ? advice(view) : [] };
    }
    const actions = this.#isReadOnly
      ? []
      : await Promise.all(page.actions.map((action) => this.#permissions.judge(action)));
    return { ...page, actions, pods: this.#feed.podsOf(subject) };
  }

  async #surroundings(words: readonly string[]): Promise<Surroundings> {
    const subject = subjectIn(words);
    if (subject.kind === 'served') return { events: [], nodes: {}, damage: [] };
    const snapshot = this.#feed.snapshot();
    const facts = factsOf(snapshot, subject);
    return surroundingsOf(this.#cluster.transport, subject, facts && snapshot.view(facts));
  }
}

interface Posted {
  readonly action?: Action;
  readonly values?: Readonly<Record<string, string>>;
  readonly isYes?: boolean;
}
