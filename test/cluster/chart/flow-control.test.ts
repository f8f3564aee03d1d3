import { beforeAll, expect, test } from 'vitest';
import { leasePath, readLease } from '../../../harness/cluster/helpers.ts';
import { chart } from '../../../harness/helm/helm.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { reportEnd } from '../../integration/support/kubelet.ts';
import { useTools } from './fixture.ts';
import { ChartCluster } from './installed.ts';

const FLOW_CONTROL = '/apis/flowcontrol.apiserver.k8s.io/v1';
const VALUES =
  'flowControl.enabled=true,rbac.applications[0].namespace=shop,rbac.applications[0].serviceAccounts={worker}';

let site: ChartCluster;

useTools();

/** Creates a FlowSchema for all requests of ServiceAccounts that the chart does not match, except Events. */
beforeAll(async () => {
  site = await ChartCluster.open();
  for (const name of ['leasehold', 'shop']) await site.cluster.createNamespace(name);
  await site.helm('install', 'leasehold', chart, '-n', 'leasehold', '--set', VALUES);
  const subjects = [{ kind: 'Group', group: { name: 'system:serviceaccounts' } }];
  const rule = { apiGroups: ['*'], verbs: ['*'], namespaces: ['*'], clusterScope: true };
  for (const [name, resource, matchingPrecedence] of [
    ['events', 'events', 2_000],
    ['unprotected', '*', 2_001],
  ] as const) {
    await site.cluster.expect('POST', `${FLOW_CONTROL}/flowschemas`, {
      metadata: { name },
      spec: {
        matchingPrecedence,
        priorityLevelConfiguration: { name: 'workload-low' },
        rules: [{ subjects, resourceRules: [{ ...rule, resources: [resource] }] }],
      },
    });
  }
  return () => site[Symbol.asyncDispose]();
});

async function dispatched(schema: string): Promise<number> {
  const series = new RegExp(
    `flowcontrol_dispatched_requests_total{flow_schema="${schema}".* (\\d+)`,
  );
  return Number(series.exec(await site.cluster.metrics())?.[1] ?? 0);
}

async function exec(pod: string, script: string): Promise<Program> {
  const KUBECONFIG = await site.podKubeconfig('shop', 'worker', pod);
  const args = ['exec', 'x', '-n', 'shop', '--ttl', '1h', '--', 'sh', '-c', script];
  return Program.start(args, { KUBECONFIG, LEASEHOLD_CONTAINER: 'main' });
}

test("connecting, waiting and the operator's failover need no request outside the chart's priority levels", async () => {
  const { cluster } = site;
  await cluster.createPod('shop', 'lister', 'worker');
  const token = await cluster.podToken('shop', 'worker', 'lister');
  const before = await eventually('the FlowSchemas', async () => {
    await cluster.request('GET', leasePath('shop'), undefined, { token });
    return (await dispatched('unprotected')) || undefined;
  });

  const KUBECONFIG = await site.podKubeconfig('leasehold', 'leasehold-operator', 'operator');
  const operator = Program.start(['operator', '--election-namespace=leasehold', '--port=0'], {
    KUBECONFIG,
  });
  const [, port = ''] = await operator.printed(/"event":"started","port":(\d+)/);
  await eventually('readiness', async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok);
  const holder = await exec('holder', 'echo held; exec sleep 600');
  await holder.printed(/held/);
  const heldAt = Date.now();
  const waiter = await exec('waiter', 'true');
  await eventually('a waiter', async () =>
    JSON.stringify(await readLease(cluster, 'shop', 'x')).includes('queue.'),
  );
  // The kubelet reports whole seconds, and the end must be later than the start of the session.
  await eventually('the next second', () => Date.now() >= heldAt + 1_000);
  process.kill(holder.pid, 'SIGSTOP');
  await reportEnd(cluster, 'shop', 'holder');
  expect(await waiter.finished).toMatchObject({ code: 0 });
  await Promise.all([holder.end('SIGKILL'), operator.end()]);

  expect(await dispatched('unprotected')).toBe(before);
  expect(await dispatched('leasehold-handover')).toBeGreaterThan(0);
});
