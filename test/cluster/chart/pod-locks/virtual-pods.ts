import { DirectRequests } from '../../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost, wallTimeOf } from '../../../../src/testing/virtual/host.ts';
import type { KubeRequest } from '../../../../src/kube/transport/requests.ts';
import { seconds, type OperatorWorld } from '../../../standalone/operator/operator-world.ts';
import { prefixed } from './options.ts';
import { newPod, podsPath, type Texts } from './pods.ts';
import { ownerReferences } from './virtual-jobs.ts';

const NAMESPACE = 'default';
/** The operator reacts to a change within this time. */
const REACTION_MS = 1_000;

/** Pods that request the lock `database` in a simulated cluster. The test plays the scheduler and the kubelet. */
export class TestPods {
  readonly #world: OperatorWorld;
  readonly #requests: DirectRequests;

  constructor(world: OperatorWorld) {
    this.#world = world;
    const token = world.handler.tokens.ofUser('admin', ['system:masters']);
    this.#requests = new DirectRequests(world.handler, new VirtualHost(world.time), token);
  }

  create(name: string, annotations: Texts = {}): Promise<void> {
    const body = newPod({ annotations, metadata: { name } });
    return this.#send({ method: 'POST', path: podsPath(NAMESPACE), body });
  }

  /** @param options - the annotations, without their prefix */
  createForJob(job: string, name: string, options: Texts): Promise<void> {
    const metadata = { name, ownerReferences: ownerReferences('Job', job) };
    const body = newPod({ annotations: prefixed(options), metadata });
    return this.#send({ method: 'POST', path: podsPath(NAMESPACE), body });
  }

  /** Assigns a node to the Pod, and reports that the Pod runs. */
  async bind(name: string): Promise<void> {
    const path = podsPath(NAMESPACE, name);
    const patch = { method: 'PATCH', contentType: 'application/merge-patch+json' } as const;
    await this.#send({ ...patch, path, body: { spec: { nodeName: 'node' } } });
    await this.#send({ ...patch, path: `${path}/status`, body: { status: { phase: 'Running' } } });
  }

  /** Marks the Pod as the node controller does if its node is not ready. */
  loseNode(name: string): Promise<void> {
    const lastTransitionTime = seconds(wallTimeOf(this.#world.time));
    const conditions = [
      { type: 'Ready', status: 'False', lastTransitionTime },
      { type: 'ContainersReady', status: 'True' },
    ];
    return this.#world.patch(`${podsPath(NAMESPACE, name)}/status`, { status: { conditions } });
  }

  delete(name: string, gracePeriodSeconds: number): Promise<void> {
    const path = podsPath(NAMESPACE, name);
    return this.#send({ method: 'DELETE', path, body: { gracePeriodSeconds } });
  }

  async #send(request: KubeRequest): Promise<void> {
    const response = await this.#requests.request(request);
    if (response.kind !== 'done') throw new Error(JSON.stringify(response));
    await this.#world.time.advance(REACTION_MS);
  }
}
