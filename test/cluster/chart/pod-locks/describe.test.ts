/** What the person on call sees, starting from any object. The test acts as the controllers of the workloads. */
import { readFile } from 'node:fs/promises';
import { beforeAll, expect, test } from 'vitest';
import { findKubectl } from '../../../../harness/cluster/binaries.ts';
import { runCommand } from '../../../../harness/node/command.ts';
import { eventually, Program } from '../../../../harness/process/program.ts';
import { LONG_TTL } from '../../../../harness/util/durations.ts';
import type { WorkloadKind } from '../../../../src/diagnosis/workloads/workload.ts';
import { connect } from '../../../../src/index.ts';
import { objectAt, type Json } from '../../../../src/util/lenient-json.ts';
import { useSharedFixture } from '../../../support/fixture.ts';
import { newWorkload, workloadsPath } from './manifests.ts';
import { prefixed } from './options.ts';

const fixture = useSharedFixture();
const LIST_LEASES = { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['list'] };

let elsewhere: string;

function create(kind: WorkloadKind, name: string, owner?: Json, options = {}): Promise<Json> {
  const { cluster, namespace } = fixture();
  const { name: ownerName, uid } = objectAt(owner, 'metadata');
  const ownerReferences = owner && [
    { apiVersion: owner.apiVersion, kind: owner.kind, name: ownerName, uid, controller: true },
  ];
  const object = newWorkload(kind, {
    metadata: { name, ownerReferences },
    annotations: prefixed(options),
  });
  return cluster.expect('POST', workloadsPath(kind, namespace), object);
}

async function described(
  name: string,
  KUBECONFIG = fixture().cluster.kubeconfigPath,
): Promise<string> {
  const args = ['describe', name, '-n', fixture().namespace];
  const { code, output, errors } = await Program.start(args, { KUBECONFIG }).finished;
  return `exit ${String(code)} ${output}${errors}`.replaceAll(/\s+/g, ' ');
}

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  const { kubeconfig } = await fixture().pod('app', 'default', [{ ...LIST_LEASES, verbs: ['*'] }]);
  const app = await connect({ kubeconfig, namespace, ttl: LONG_TTL });
  await app.lock('job/shadowed').acquire();
  await app.election('controller', { ttl: LONG_TTL }).acquire();
  elsewhere = await cluster.createNamespace();
  await create('Job', 'shadowed');
  await create('CronJob', 'idle');
  await create('Pod', 'migrate-x', await create('Job', 'migrate'));
  await create('Pod', 'manual-x', await create('Job', 'manual', await create('CronJob', 'backup')));
  await create('Pod', 'remote', undefined, { 'lock-namespace': elsewhere });
  await create('Pod', 'invalid', undefined, { permits: 'two' });
  const web = await create('ReplicaSet', 'web-1', await create('Deployment', 'web'));
  const { name, uid } = objectAt(web, 'metadata');
  const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid, controller: true };
  const appPath = `${workloadsPath('Pod', namespace)}/app`;
  await cluster.expect('PATCH', appPath, { metadata: { ownerReferences: [owner] } });
  await create('Deployment', 'web-1');
  await create('Pod', 'store-0', await create('StatefulSet', 'store'), { permits: 'two' });
  await create('Pod', 'agent-x', await create('DaemonSet', 'agent'), { permits: 'two' });
  const operator = fixture().start(
    'operator',
    '--pod-locks',
    '--election-namespace',
    namespace,
    '--port',
    '0',
  );
  await eventually('the queue', async () => (await fixture().waiters('database')) === 1);
  return async () => {
    await Promise.all([operator.end(), app.close(), cluster.deleteNamespace(elsewhere)]);
  };
});

test.each([
  ['lease/database', 'shows the lock', /^exit 0 Lock database .* Holder Pod migrate-x/],
  [
    'job.batch/migrate',
    "shows its Pod's lock",
    /^exit 0 Job migrate .* Holds lock database Lock database/,
  ],
  [
    'cj/backup',
    'shows what its run waits for',
    /^exit 0 CronJob backup .* Waits for lock database, .* Holder Pod migrate-x/,
  ],
  [
    'cronjob/idle',
    'names the lock of its next run',
    /^exit 0 .* requests lock database Holds no lock Waits for no lock/,
  ],
  [
    'pod/app',
    "shows its program's locks and elections",
    /^exit 0 Pod app .* Leads election controller Holds lock job\/shadowed/,
  ],
  ['pod/invalid', 'explains why it is in no queue', /^exit 0 .* Cause: Pod invalid cannot start/],
  ['job/shadowed', 'prefers the lock of that name', /^exit 0 Lock job\/shadowed/],
  ['job/missing', 'reports the missing Job', /^exit 66 .* no Job missing/],
  ['migrate', 'suggests the Job', /^exit 66 .* did you mean job\/migrate\?/],
  [
    'deployment/web',
    "shows the locks and elections of its Pods' programs",
    /^exit 0 Deployment web .* Leads election controller Holds lock job\/shadowed/,
  ],
  ['rs/web-1', 'shows the same', /^exit 0 ReplicaSet web-1 .* Leads election controller/],
  [
    'deploy/web-1',
    'ignores the Pods of a ReplicaSet of that name',
    /^exit 0 Deployment web-1 .* Holds no lock Waits for no lock/,
  ],
  ['sts/store', "shows its Pod's problem", /^exit 0 .* Cause: Pod store-0 cannot start/],
  ['daemonset.apps/agent', "shows its Pod's problem", /^exit 0 .* Cause: Pod agent-x cannot start/],
  ['deployment/missing', 'reports the missing Deployment', /^exit 66 .* no Deployment missing/],
  ['service/web', 'lists the supported types', /^exit 66 .* only for lease, pod, job, cronjob, /],
])('describe %s %s', async (name, _, expected) => {
  expect(await described(name)).toMatch(expected);
});

test('describe prints a lock of another namespace as JSON', async () => {
  expect(await fixture().json(0, 'describe', 'pod/remote')).toMatchObject({
    kind: 'Workload',
    workload: { kind: 'Pod', name: 'remote' },
    complete: true,
    uses: [{ relation: 'waits', position: 1, item: { name: 'database', namespace: elsewhere } }],
  });
});

test('with few permissions, describe shows what it can, and calls the rest unknown', async () => {
  const user = await fixture().user('lease-reader', [LIST_LEASES]);
  expect(await described('pod/migrate-x', user)).toMatch(/^exit 0 .* Holds lock database/);
  expect(await described('job/migrate', user)).toMatch(
    /^exit 66 .* it is unknown whether Job migrate/,
  );
  const podReader = await fixture().user('pod-reader', [
    LIST_LEASES,
    { apiGroups: [''], resources: ['pods'], verbs: ['get', 'list'] },
  ]);
  expect(await described('job/migrate', podReader)).toMatch(/^exit 0 .* Holds lock database/);
  expect(await described('pod/remote', podReader)).toContain('Holds unknown Waits for unknown');
});

test.each(['docs/guides/getting-started.md', 'docs/operations/troubleshooting.md'])(
  'the kubectl command of %s shows one row for each lock, with its holder',
  async (page) => {
    const { cluster, namespace } = fixture();
    const text = await readFile(new URL(`../../../../${page}`, import.meta.url), 'utf8');
    const [, command = ''] = /^\$ kubectl (get leases .*role=lock)/m.exec(text) ?? [];
    const args = [...command.replace(' -n billing', '').split(' '), '-n', namespace];
    const output = await runCommand(
      await findKubectl(),
      ...args,
      '--kubeconfig',
      cluster.kubeconfigPath,
    );
    expect(output.trim()).toMatch(
      /^NAME +HOLDER +AGE\ndatabase +migrate-x-\w{8} .*\njob-shadowed\S* +app-\w{8} .*$/,
    );
  },
);
