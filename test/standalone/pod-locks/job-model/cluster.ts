import type { SeededRandom } from '../../../../harness/util/seeded-random.ts';
import type { KubeRequest } from '../../../../src/kube/transport/requests.ts';
import { podOfEntry } from '../../../../src/protocol/pod-lock/entry.ts';
import { lockingPod, type LockingPod } from '../../../../src/protocol/pod-lock/locking-pod.ts';
import { recordIn } from '../../../../src/protocol/record.ts';
import type { StoreEvent } from '../../../../src/testing/api-server/object-store.ts';
import { DirectClient } from '../../../../src/testing/virtual/direct-requests.ts';
import { wallTimeOf } from '../../../../src/testing/virtual/host.ts';
import { GATE } from '../pod-lock-world.ts';
import { PodRemedyWorld } from '../pod-remedy-world.ts';
import { must } from '../../support/world/helpers.ts';
import { podTemplateMetadata, type History, type Workload } from './history.ts';
import { controllerReference, type ModelJob } from './job.ts';

const PODS = '/api/v1/namespaces/default/pods';
export const TRACKING_FINALIZER = 'batch.kubernetes.io/job-tracking';

/** A Pod, with facts that its object does not show. It outlasts the object. */
export interface ModelPod {
  readonly name: string;
  readonly workload: Workload;
  readonly createdAt: number;
  stored: LockingPod;
  isGone: boolean;
  /** Set while the container runs, even after a forced deletion. */
  exitsAt?: number | undefined;
  grantedAt?: number;
  forcedAt?: number;
  orphanedAt?: number;
  /** Since when an admission webhook rejects the operator's patches. */
  rejectedAt?: number;
  /** When a user exempted the Pod from that webhook. */
  exemptedAt?: number;
}

interface ModelLock {
  readonly holders: readonly ModelPod[];
  readonly queue: readonly ModelPod[];
}

/** The state of one history. Pods and Leases are in the embedded API server. Times are on its clock. */
export class ModelCluster extends PodRemedyWorld {
  readonly history: History;
  readonly random: SeededRandom;
  readonly jobs = new Map<string, ModelJob>();
  readonly pods = new Map<string, ModelPod>();
  readonly locks = new Map<string, ModelLock>();
  readonly trace: string[] = [];
  podQuota: number;
  podsChangedAt = this.now;
  readonly #startedAt = this.now;
  readonly #client = new DirectClient(
    this.handler,
    this.handler.tokens.ofUser('kubernetes', ['system:masters']),
  );

  constructor(history: History, random: SeededRandom, seed: number) {
    super(seed);
    this.history = history;
    this.random = random;
    this.podQuota = history.podQuota;
    this.handler.store.subscribe((event) => {
      if (event.storage === 'pods') this.#onPod(event);
      if (event.object.metadata.labels?.['leasehold.dev/role'] === 'lock') this.#onLock(event);
    });
  }

  get now(): number {
    return wallTimeOf(this.time);
  }

  log(text: string): void {
    this.trace.push(`${((this.now - this.#startedAt) / 1_000).toFixed(3)} ${text}`);
  }

  /** Includes the Pods that are gone or orphaned. */
  podsOf(workload: Workload): ModelPod[] {
    return [...this.pods.values()].filter((pod) => pod.workload === workload);
  }

  dependentsOf({ workload }: ModelJob): ModelPod[] {
    return this.podsOf(workload).filter((pod) => !pod.isGone && pod.orphanedAt === undefined);
  }

  /** Returns false if the quota is full. Gated and terminating Pods count against it. */
  createPod(workload: Workload): boolean {
    if ([...this.pods.values()].filter(isUnfinished).length >= this.podQuota) return false;
    const metadata = {
      name: `${workload.name}-${this.podsOf(workload).length}`,
      ...podTemplateMetadata(workload),
      ...(workload.kind !== 'pod' && {
        ownerReferences: [controllerReference('Job', workload.name)],
        finalizers: [TRACKING_FINALIZER],
      }),
    };
    const spec = {
      restartPolicy: 'Never',
      schedulingGates: workload.otherGateMs ? [GATE, { name: 'example.com/gate' }] : [GATE],
      containers: [{ name: 'main', image: 'x' }],
    };
    this.#send({ method: 'POST', path: PODS, body: { metadata, spec } });
    return true;
  }

  patchPod({ name, isGone }: ModelPod, body: object): void {
    if (isGone) return;
    const isStatus = 'status' in body;
    this.#send({
      method: 'PATCH',
      path: `${PODS}/${name}${isStatus ? '/status' : ''}`,
      query: { fieldManager: isStatus ? 'kubelet' : 'kube-controller-manager' },
      contentType: 'application/merge-patch+json',
      body,
    });
  }

  removePod({ name, isGone }: ModelPod, gracePeriodSeconds = 30): void {
    if (!isGone)
      this.#send({ method: 'DELETE', path: `${PODS}/${name}`, body: { gracePeriodSeconds } });
  }

  #send(request: KubeRequest): void {
    const outcome = this.#client.request(request);
    if (outcome.kind !== 'done') throw new Error(JSON.stringify(outcome));
  }

  #onPod({ type, object }: StoreEvent): void {
    const stored = must(lockingPod(object));
    const { name } = stored;
    const workload = must(this.history.workloads.find((one) => name.startsWith(`${one.name}-`)));
    const known = this.pods.get(name);
    const before = known && stateText(known);
    const pod = known ?? { name, workload, createdAt: this.now, stored, isGone: false };
    pod.stored = stored;
    pod.isGone = type === 'DELETED';
    this.pods.set(name, pod);
    this.podsChangedAt = this.now;
    if (stateText(pod) !== before) this.log(`Pod ${name}: ${stateText(pod)}`);
  }

  #onLock({ object }: StoreEvent): void {
    const name = must(object.metadata.name);
    const record = recordIn(this.lease(name));
    const [holders = [], queue = []] = [record?.holders, record?.queue].map((entries) =>
      entries?.map((entry) => must(this.pods.get(must(podOfEntry(entry)).name))),
    );
    for (const pod of holders) pod.grantedAt ??= this.now;
    this.locks.set(name, { holders, queue });
    this.log(`lock ${name}: holders [${namesOf(holders)}], queue [${namesOf(queue)}]`);
  }
}

export function isUnfinished({ isGone, stored }: ModelPod): boolean {
  return !isGone && stored.phase !== 'Succeeded' && stored.phase !== 'Failed';
}

export function isActive(pod: ModelPod): boolean {
  return isUnfinished(pod) && pod.stored.deletedAt === undefined;
}

export function isWaiting(pod: ModelPod): boolean {
  return isActive(pod) && pod.stored.isGated;
}

export function mayRun(pod: ModelPod): boolean {
  return pod.exitsAt !== undefined || (isActive(pod) && !pod.stored.isGated);
}

export function namesOf(named: readonly { readonly name: string }[]): string {
  return named.map(({ name }) => name).join(', ');
}

function stateText({ isGone, stored, orphanedAt }: ModelPod): string {
  if (isGone) return 'gone';
  return [
    stored.isGated ? 'gated' : stored.phase,
    ...stored.otherGates,
    ...(stored.deletedAt === undefined ? [] : ['terminating']),
    ...(orphanedAt === undefined ? [] : ['orphaned']),
  ].join(', ');
}
