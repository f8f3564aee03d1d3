import { beforeEach, describe, expect, test } from 'vitest';
import { delayAfterTerm, lastTerm } from '../../../src/protocol/last-term.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { connect, type Leasehold } from '../../../src/index.ts';
import { useFixture } from '../../support/fixture.ts';
import { eventually, type Program } from '../../../harness/process/program.ts';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { reportEnd } from '../support/kubelet.ts';
import { operatorEnvironment, startSyncedOperator } from '../support/synced-operator.ts';
import { leasePath } from '../../../harness/cluster/helpers.ts';
import { withMountsOf } from '../../support/mounts.ts';

const fixture = useFixture();
/** Longer than any test, so that no lock is freed by TTL expiry. */
const TTL = '600s';

let environment: { KUBECONFIG: string };

beforeEach(async () => {
  environment = await operatorEnvironment(fixture());
});

/** Starts an operator replica for this file's namespace, and waits until it has synced. */
function startOperator(): ReturnType<typeof startSyncedOperator> {
  return startSyncedOperator(fixture().namespace, environment);
}

async function stop(program: Program): Promise<void> {
  expect(await program.end()).toMatchObject({ code: 0, errors: '' });
}

interface TestPod {
  readonly name: string;
  readonly uid: string;
  readonly leasehold: Leasehold;
}

/** Creates a Pod and a client that uses the Pod's token. */
async function pod(name: string): Promise<TestPod> {
  const { uid, kubeconfig } = await fixture().pod(name, 'application', applicationRules());
  const leasehold = await withMountsOf(uid, () =>
    connect({ kubeconfig, namespace: fixture().namespace, ttl: TTL }),
  );
  return { name, uid, leasehold };
}

/** Reports the Pod's container as terminated, like the kubelet. */
async function end(pod: TestPod): Promise<string> {
  const { cluster, namespace } = fixture();
  // Kubernetes timestamps have a resolution of one second. If the session's creation and the container's termination
  // were in the same second, the operator could not tell which came first.
  const began = Date.parse((await sessionOf(pod))?.metadata.creationTimestamp ?? '');
  await eventually('the next second', () => Date.now() >= began + 1_000);
  return reportEnd(cluster, namespace, pod.name);
}

async function waiterOf(lock: string): Promise<void> {
  await eventually('a waiter', () => fixture().waiters(lock));
}

async function sessionOf({ uid }: TestPod): Promise<Lease | undefined> {
  const { cluster, namespace } = fixture();
  const { body } = await cluster.request<{ items: Lease[] }>(
    'GET',
    `${leasePath(namespace)}?labelSelector=${encodeURIComponent(`leasehold.dev/pod-uid=${uid}`)}`,
  );
  return body.items[0];
}

describe('leasehold operator', () => {
  test('leaves its election without a crash delay at SIGTERM', async () => {
    const { program } = await startOperator();
    const election = (): Promise<Lease | undefined> => fixture().lease('leasehold-operator');
    await eventually('a leader', async () => (await election())?.spec?.holderIdentity);
    await stop(program);
    const lease = await fixture().mustLease('leasehold-operator');
    expect([lastTerm(lease)?.reason, delayAfterTerm(lease)]).toEqual(['stopped', 0]);
  });

  test('grants the lock of a terminated container to the next waiter, and reports the handover in logs, Events and metrics', async () => {
    const { program, url } = await startOperator();
    const [holder, waiter] = [await pod('holder'), await pod('waiter')];
    await holder.leasehold.lock('reclaimed').acquire();
    const next = waiter.leasehold.lock('reclaimed').acquire();
    await waiterOf('reclaimed');
    const containerID = await end(holder);
    await next;
    await program.printed(new RegExp(`"event":"revoked".*"containerID":"${containerID}"`));
    await eventually('the session to be blank', async () => {
      return (await sessionOf(holder))?.spec?.holderIdentity === '';
    });
    await eventually('an Event on the Pod', async () => {
      const { cluster, namespace } = fixture();
      const about = encodeURIComponent('involvedObject.name=holder,reason=SessionRevoked');
      const { body } = await cluster.request<{ items: unknown[] }>(
        'GET',
        `/api/v1/namespaces/${namespace}/events?fieldSelector=${about}`,
      );
      return body.items.length > 0;
    });
    const metrics = await (await fetch(`${url}/metrics`)).text();
    expect(metrics).toContain('leasehold_reclaims_total{proof="container-terminated"} 1');
    expect(metrics).toMatch(/leasehold_api_requests_total\{verb="list",code="200"\} \d/);
    await stop(program);
    await waiter.leasehold.close();
    await holder.leasehold.close();
  });

  test('fails over to another replica when the leader stops', { tags: 'long' }, async () => {
    const replicas = [await startOperator(), await startOperator()];
    const [first, second] = replicas.map(({ program }) => program);
    if (!first || !second) throw new Error('there are two');
    const [holder, waiter] = [await pod('holder-2'), await pod('waiter-2')];
    await holder.leasehold.lock('failed-over').acquire();
    const next = waiter.leasehold.lock('failed-over').acquire();
    await waiterOf('failed-over');
    await stop(first);
    await end(holder);
    await next;
    await stop(second);
    await waiter.leasehold.close();
    await holder.leasehold.close();
  });
});
