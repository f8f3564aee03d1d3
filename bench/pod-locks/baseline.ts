import type { ClusterAccess } from '../../harness/cluster/access.ts';
import type { Worker } from '../../harness/process/worker.ts';
import { collectionPath } from '../../src/kube/lease/lease-list.ts';
import type { Lease } from '../../src/protocol/lease.ts';
import { FENCE_ANNOTATION } from '../../src/protocol/pod-lock/request.ts';
import { handover, lockLease } from '../support/bare-client.ts';
import { Testbed } from '../support/testbed.ts';
import type { PreparedHandover } from './bare-worker.ts';
import { LOCK, PodQueue } from './pod-queue.ts';

/** Hands a lock from Pod to Pod with the operator's two writes and none of its logic, in a namespace of its own. */
export class Baseline {
  readonly #testbed: Testbed;
  readonly #pods: PodQueue;
  readonly #worker: Worker;

  private constructor(testbed: Testbed, pods: PodQueue, worker: Worker) {
    this.#testbed = testbed;
    this.#pods = pods;
    this.#worker = worker;
  }

  static async start(cleanup: AsyncDisposableStack, cluster: ClusterAccess): Promise<Baseline> {
    const testbed = cleanup.use(await Testbed.on(cluster));
    const { namespace } = testbed;
    await cluster.grant(namespace, { kind: 'ServiceAccount', name: 'bench', namespace }, [
      { apiGroups: [''], resources: ['pods'], verbs: ['watch', 'patch'] },
    ]);
    const pods = cleanup.use(await PodQueue.open(cluster, namespace));
    const worker = await testbed.worker('pod-locks/bare-worker.ts');
    await worker.call('watch', pods.path);
    await cluster.expect('POST', collectionPath(namespace), lockLease(LOCK));
    await pods.add(false);
    return new Baseline(testbed, pods, worker);
  }

  /**
   * Measures one handover, like {@link PodQueue.handOver}.
   *
   * @param model - a lock that the operator has written. The baseline copies it, so that both write the same amount
   */
  async handOver({ metadata: { annotations }, spec }: Lease): Promise<number> {
    const { cluster, namespace } = this.#testbed;
    const path = `${collectionPath(namespace)}/${LOCK}`;
    const copy = await cluster.expect<Lease>(
      'PATCH',
      path,
      [
        { op: 'replace', path: '/metadata/annotations', value: annotations },
        { op: 'replace', path: '/spec', value: spec },
      ],
      { contentType: 'application/json-patch+json' },
    );
    const { name, uid, resourceVersion } = (await this.#pods.add()).metadata;
    const ungating = {
      metadata: { uid, resourceVersion, annotations: { [FENCE_ANNOTATION]: resourceVersion } },
      spec: { schedulingGates: [] },
    };
    await this.#worker.call('prepare', {
      lease: { path, body: handover(copy) },
      pod: { path: `${this.#pods.path}/${name}`, body: JSON.stringify(ungating) },
    } satisfies PreparedHandover);
    return this.#pods.handOver();
  }
}
