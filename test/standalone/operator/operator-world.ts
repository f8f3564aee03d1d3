import { randomBytes } from 'node:crypto';
import { seeded } from '../../../harness/util/random.ts';
import { Leasehold } from '../../../src/client/leasehold.ts';
import type { Outcome } from '../../../src/kube/outcome.ts';
import type { KubeRequest } from '../../../src/kube/transport/requests.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { DELETION_COST, LEADER_LABEL } from '../../../src/protocol/observed-pod.ts';
import { Manager, type ManagerOptions } from '../../../src/operator/manager.ts';
import type { Report } from '../../../src/operator/events/report.ts';
import { ApiHandler } from '../../../src/testing/api-server/handler.ts';
import type { StoreState } from '../../../src/testing/api-server/object-store.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost, wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import type { Random } from '../../../src/util/clock.ts';
import type { LeaseholdEvent, RenewalObserver } from '../../../src/util/events.ts';

const NAMESPACE = 'default';
const LEASES = `/apis/coordination.k8s.io/v1/namespaces/${NAMESPACE}/leases`;
const TTL_SECONDS = 15;
export const CRASH_DELAY_MS = 3_000;

type OperatorFeatures = Partial<
  Pick<ManagerOptions, 'leaderLabel' | 'podLocks' | 'jobLocks' | 'namespaces'>
>;

/** A Pod with a process that uses locks. The test plays the role of its kubelet. */
export type TestPod = ReturnType<OperatorWorld['process']>;
/**
 * An operator replica under test. `reports` collects the replica's actions. `lead()` starts the controllers, and
 * `stop()` shuts the replica down.
 */
export type TestOperator = ReturnType<OperatorWorld['operator']>;

/** Formats a time as the kubelet does, truncated to seconds. */
export function seconds(wall: number): string {
  return `${new Date(wall).toISOString().slice(0, 19)}Z`;
}

/**
 * A simulated cluster for operator tests: an in-memory API server, Pods and operator replicas that share a virtual
 * clock.
 */
export class OperatorWorld {
  /** The events of all application processes. */
  readonly events: LeaseholdEvent[] = [];
  readonly time = new VirtualTime();
  readonly handler: ApiHandler;
  readonly nextRandom: Random;
  readonly #admin: DirectRequests;
  #containers = 0;
  /** The option `crashDelay` of the processes that start from now on. */
  crashDelayMs: number | undefined;

  /**
   * @param seed - decides, among other things, when watches reconnect and so deliver an event late
   * @param state - the objects with which the API server starts
   */
  constructor(seed = 1, state?: StoreState) {
    this.nextRandom = seeded(seed);
    this.handler = new ApiHandler({
      clock: new VirtualHost(this.time),
      random: this.nextRandom,
      tokenKey: randomBytes(16).toString('hex'),
      state,
    });
    const token = this.handler.tokens.ofUser('admin', ['system:masters']);
    this.#admin = new DirectRequests(this.handler, new VirtualHost(this.time), token);
  }

  /** @param others - the names of further containers, besides `main` */
  async pod(name: string, others: readonly string[] = []): Promise<TestPod> {
    const containers = ['main', ...others].map((container) => ({ name: container, image: 'x' }));
    const body = {
      metadata: { name },
      spec: { nodeName: 'node', containers },
    };
    const path = `/api/v1/namespaces/${NAMESPACE}/pods`;
    const created = await this.request<{ metadata: { uid: string } }>({
      method: 'POST',
      path,
      body,
    });
    return this.process(name, created.metadata.uid, 'main');
  }

  /** Creates a Pod whose process holds the lock named `lock`. */
  async podWith(lock: string, name = 'holder'): Promise<TestPod> {
    const pod = await this.pod(name);
    await this.time.settled(pod.leasehold.lock(lock).acquire());
    return pod;
  }

  /** Starts a process in the Pod with this UID, or outside any Pod if `uid` is empty. */
  process(name: string, uid: string, container?: string, ttl = TTL_SECONDS, isUnverified = false) {
    const host = new VirtualHost(this.time);
    const requests = new DirectRequests(this.handler, host, this.handler.tokens.ofUser(name));
    const owner = uid === '' ? undefined : { apiVersion: 'v1', kind: 'Pod', name, uid };
    const renewalObservers: RenewalObserver[] = [];
    const onRenewal: RenewalObserver = (renewal) => {
      for (const observer of renewalObservers) observer(renewal);
    };
    const leasehold = new Leasehold(
      requests,
      {
        clock: host,
        random: this.nextRandom,
        observe: (event) => this.events.push(event),
        onRenewal,
      },
      {
        namespace: NAMESPACE,
        identity: { name, owner, container, isUnverified },
        ttl,
        crashDelayMs: this.crashDelayMs,
      },
      () => undefined,
    );
    return {
      name,
      uid,
      leasehold,
      host,
      requests,
      renewalObservers,
      startedAt: wallTimeOf(this.time),
    };
  }

  crash({ host, requests }: Pick<TestPod, 'host' | 'requests'>): void {
    host.crash();
    requests.close();
  }

  /** Acts as the kubelet and reports that the container has just terminated. Returns the `terminated` state. */
  async reportTermination(pod: TestPod, more: object = {}): Promise<object> {
    this.#containers += 1;
    const terminated = {
      containerID: `containerd://${this.#containers}`,
      exitCode: 137,
      reason: 'Error',
      startedAt: seconds(pod.startedAt - 1_000),
      finishedAt: seconds(wallTimeOf(this.time)),
      ...more,
    };
    await this.status(pod, { containerStatuses: [this.containerStatus({ terminated })] });
    return terminated;
  }

  /** Crashes the Pod's process and reports the termination at once. */
  die(pod: TestPod): Promise<object> {
    this.crash(pod);
    return this.reportTermination(pod);
  }

  containerStatus(state: object): object {
    return {
      name: 'main',
      image: 'x',
      imageID: 'x',
      ready: false,
      restartCount: 0,
      state,
    };
  }

  async status({ name }: TestPod, status: object): Promise<void> {
    await this.patch(`/api/v1/namespaces/${NAMESPACE}/pods/${name}/status`, { status });
  }

  async createLease(lease: object): Promise<void> {
    await this.request({ method: 'POST', path: LEASES, body: lease });
  }

  /** Creates a lock with these entries directly, without a client. */
  async createLock(name: string, annotations: object, spec?: object): Promise<void> {
    const labels = { 'leasehold.dev/role': 'lock' };
    await this.createLease({ metadata: { name, labels, annotations }, spec });
  }

  /**
   * Applies a merge patch to a Lease.
   *
   * @param manager - the field manager of the write
   */
  async patchLease(name: string, patch: object, manager = 'leasehold'): Promise<void> {
    await this.patch(`${LEASES}/${name}`, patch, manager);
  }

  async deleteLease(name: string): Promise<void> {
    await this.request({ method: 'DELETE', path: `${LEASES}/${name}` });
  }

  async deletePod({ name }: TestPod): Promise<void> {
    const path = `/api/v1/namespaces/${NAMESPACE}/pods/${name}`;
    await this.request({ method: 'DELETE', path, body: { gracePeriodSeconds: 0 } });
  }

  /** Changes labels or annotations of a Pod by hand. */
  async editPod(name: string, metadata: object): Promise<void> {
    await this.patch(`/api/v1/namespaces/${NAMESPACE}/pods/${name}`, { metadata }, 'kubectl');
  }

  async createService(name: string, selector: Readonly<Record<string, string>>): Promise<void> {
    const body = { metadata: { name }, spec: { selector, ports: [{ port: 80 }] } };
    await this.request({ method: 'POST', path: `/api/v1/namespaces/${NAMESPACE}/services`, body });
  }

  async labelNamespace(labels: Readonly<Record<string, string>>): Promise<void> {
    await this.patch(`/api/v1/namespaces/${NAMESPACE}`, { metadata: { labels } });
  }

  async patch(path: string, body: object, fieldManager = 'admin'): Promise<void> {
    const contentType = 'application/merge-patch+json';
    await this.request({ method: 'PATCH', path, query: { fieldManager }, body, contentType });
  }

  async request<T>(request: KubeRequest): Promise<T> {
    const response = await this.#admin.request<T>(request);
    if (response.kind !== 'done') throw new Error(JSON.stringify(response));
    return response.body;
  }

  /** The leader labels, by Pod name. */
  leaderLabels(): Record<string, string> {
    return this.#ofPods(({ labels }) => labels?.[LEADER_LABEL]);
  }

  /** The deletion costs of Pods that have one, by the Pod's name. */
  deletionCosts(): Record<string, string> {
    return this.#ofPods(({ annotations }) => annotations?.[DELETION_COST]);
  }

  #ofPods(read: (metadata: Lease['metadata']) => string | undefined): Record<string, string> {
    const pods = this.handler.store.list('pods').map((stored) => asRead(stored).metadata);
    const found = pods.map((metadata) => [metadata.name, read(metadata)] as const);
    return Object.fromEntries(found.filter((one) => one[1] !== undefined)) as Record<
      string,
      string
    >;
  }

  /**
   * Creates two Pods: the first holds the lock `invoices`, and the second waits for that lock. Then advances time by
   * `heldMs`.
   */
  async holderAndWaiter(heldMs = 5_000) {
    const holder = await this.pod('holder');
    const waiter = await this.pod('waiter');
    const held = await this.time.settled(holder.leasehold.lock('invoices').acquire());
    const next = waiter.leasehold.lock('invoices').acquire();
    await this.time.advance(heldMs);
    return { holder, waiter, held, next };
  }

  /** Whether the Pod's session is revoked. */
  isRevoked(pod: TestPod): boolean {
    const session = this.leases('session').find(({ metadata }) => {
      return metadata.ownerReferences?.[0]?.uid === pod.uid;
    });
    return session?.spec?.holderIdentity === '';
  }

  operator(options: OperatorFeatures = {}) {
    const host = new VirtualHost(this.time);
    const token = this.handler.tokens.ofUser('operator', ['system:masters']);
    const requests = new DirectRequests(this.handler, host, token);
    const reports: Report[] = [];
    const operator = new Manager({
      requests,
      clock: host,
      random: this.nextRandom,
      report: (report) => reports.push(report),
      namespaces: undefined,
      stuckAfter: 20,
      ...options,
    });
    const stopping = new AbortController();
    void operator.runReplica(stopping.signal);
    return {
      operator,
      reports,
      host,
      requests,
      /** Starts the controllers, as when this operator replica becomes the leader. */
      lead: (): void => void operator.runControllers(stopping.signal),
      stop: (): void => {
        stopping.abort();
        requests.close();
      },
    };
  }

  /**
   * Returns the name and UID of the session Lease whose `holderIdentity` is `holder`. Pass an empty string to find a
   * revoked session.
   */
  sessionOf(holder: string): { readonly name: string; readonly uid: string } {
    const session = this.leases('session').find(({ spec }) => spec?.holderIdentity === holder);
    const { name = '', uid = '' } = session?.metadata ?? {};
    return { name, uid };
  }

  /** Starts an operator replica that is the leader from the beginning. */
  leader(options: OperatorFeatures = {}): TestOperator {
    const operator = this.operator(options);
    operator.lead();
    return operator;
  }

  leases(role: 'lock' | 'session'): Lease[] {
    return this.handler.store
      .list('leases')
      .filter(({ metadata }) => metadata.labels?.['leasehold.dev/role'] === role)
      .map(asRead);
  }

  lease(name: string): Lease | undefined {
    const stored = this.handler.store.get('leases', `${NAMESPACE}/${name}`);
    return stored && asRead(stored);
  }
}

/** Returns a copy of a stored object, as a client would receive it. */
function asRead(stored: object): Lease {
  return JSON.parse(JSON.stringify(stored)) as Lease;
}

/** An election Lease whose term began at the start of virtual time. */
export function electionLease(name: string, holderIdentity: string, labels = {}): object {
  const now = '2026-01-01T00:16:40.000000Z';
  const times = { acquireTime: now, renewTime: now, leaseDurationSeconds: 15 };
  return { metadata: { name, labels }, spec: { holderIdentity, ...times, leaseTransitions: 7 } };
}

/**
 * Routes all later API requests of a client through `handle`. The handler calls `send()` to forward a request, or
 * returns a fake response.
 */
export function intercept(
  requests: DirectRequests,
  handle: (request: KubeRequest, send: () => Promise<Outcome<never>>) => Promise<Outcome<never>>,
): void {
  const request = requests.request.bind(requests);
  requests.request = (sent) => handle(sent, () => request(sent));
}

/** Returns the reports in which the operator says that an action failed. */
export function failures(reports: readonly Report[]): Report[] {
  return reports.filter(({ type }) => type === 'failed');
}

/** Returns the reports in which the operator says that it revoked a session. */
export function revocations(reports: readonly Report[]): Extract<Report, { type: 'revoked' }>[] {
  return reports.filter((report) => report.type === 'revoked');
}
