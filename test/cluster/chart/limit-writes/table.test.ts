// Checks the table of the operator's permissions in the manual, by dry runs with the operator's token.
import { beforeAll, describe, expect, test } from 'vitest';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { podOf } from '../../../../harness/cluster/application.ts';
import type { Method } from '../../../../harness/cluster/client.ts';
import { rows } from '../../../../harness/docs/tables.ts';
import { chart, render } from '../../../../harness/helm/helm.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster } from '../installed.ts';
import { CONTAINER, namespaceForPods, newPod } from '../pod-locks/pods.ts';
import { ENABLED, asReleased, election, heartbeat, outcomeOf } from './objects.ts';

/** The values of each column of the table. */
const COLUMNS = [
  'operator.enabled=true',
  'operator.jobLocks=false',
  'operator.podLocks=false',
  'operator.podLocks=false,operator.leaderLabel=true',
];
const GROUPS: Readonly<Record<string, string>> = {
  leases: 'apis/coordination.k8s.io',
  jobs: 'apis/batch',
  endpointslices: 'apis/discovery.k8s.io',
  subjectaccessreviews: 'apis/authorization.k8s.io',
};
const CLUSTER_WIDE = ['nodes', 'namespaces', 'subjectaccessreviews'];
const METHODS = {
  get: 'GET',
  list: 'GET',
  create: 'POST',
  update: 'PUT',
  patch: 'PATCH',
  delete: 'DELETE',
} as const satisfies Record<string, Method>;

/** The target is `resource`, `resource/name` or `resource/name/subresource`. An update changes the stored Lease. */
type Request =
  | readonly [verb: Exclude<keyof typeof METHODS, 'update'>, target: string, body?: object]
  | readonly [verb: 'update', target: string, change: (stored: Lease) => Lease];

const LOCK = 'leasehold.dev/lock';
const LABEL = { metadata: { labels: { a: 'b' } } };
const BACKGROUND = { propagationPolicy: 'Background' };
const EVENT = { involvedObject: { kind: 'Pod', namespace: 'shop', name: 'plain' } };
const ACQUIRED = { type: 'leasehold.dev/LockAcquired', status: 'True', reason: 'LockAcquired' };
const takeOver = (lease: Lease): Lease => ({ ...lease, spec: heartbeat('operator').spec ?? {} });

/** The requests that each row of the table stands for. */
const REQUESTS: Readonly<Record<string, readonly Request[]>> = {
  'read all Leases, Nodes and Namespaces': [
    ['list', 'leases'],
    ['get', 'leases/election'],
    ['get', 'nodes/node'],
    ['get', 'namespaces/shop'],
  ],
  'list all Pods, with their environment variables': [['list', 'pods']],
  'get a Pod by its name': [['get', 'pods/plain']],
  'list Services and EndpointSlices': [
    ['list', 'services'],
    ['list', 'endpointslices'],
  ],
  'get Jobs': [['get', 'jobs/plain']],
  'read Secrets or ConfigMaps': ['secrets', 'configmaps'].flatMap((resource): Request[] => [
    ['list', resource],
    ['get', `${resource}/any`],
  ]),
  "check any user's permissions, by SubjectAccessReviews": [
    [
      'create',
      'subjectaccessreviews',
      { spec: { user: 'a', resourceAttributes: { verb: 'get' } } },
    ],
  ],
  'create Events, and change any Event': [
    ['create', 'events', { metadata: { name: 'new' }, ...EVENT }],
    ['patch', 'events/other', { message: 'changed' }],
  ],
  'release an election that has opted in': [['update', 'leases/opted-in', asReleased]],
  'change or delete any other Lease': ['election', 'heartbeat'].flatMap((name): Request[] => [
    ['update', `leases/${name}`, asReleased],
    ['update', `leases/${name}`, takeOver],
    ['delete', `leases/${name}`],
  ]),
  "create a Lease with leasehold's label, under any free name": [
    ['create', 'leases', { metadata: { name: 'new', labels: { 'leasehold.dev/role': 'lock' } } }],
  ],
  'create any other Lease': [['create', 'leases', election('new')]],
  "set any Pod's leader label and deletion cost": [
    ['patch', 'pods/plain', { metadata: { labels: { 'leasehold.dev/leader': 'a' } } }],
    ['patch', 'pods/plain', annotation('controller.kubernetes.io/pod-deletion-cost')],
  ],
  "remove leasehold's gate from any Pod, and set its token and finalizer": [
    ['patch', 'pods/plain', { spec: { schedulingGates: null } }],
    ['patch', 'pods/plain', annotation('leasehold.dev/fence')],
    ['patch', 'pods/plain', { metadata: { finalizers: [LOCK] } }],
  ],
  "change any Pod's image, labels and other fields": [
    ['patch', 'pods/plain', { spec: { containers: [{ ...CONTAINER, image: 'other' }] } }],
    ['patch', 'pods/plain', LABEL],
    ['patch', 'pods/plain', annotation('a')],
  ],
  'start, fail or skip a Job that waits with `max-wait`': [
    ['patch', 'jobs/waiting/status', { status: { conditions: [ACQUIRED] } }],
    ['delete', 'jobs/waiting', BACKGROUND],
  ],
  'delete any other Job, or change its status': [
    ['patch', 'jobs/plain/status', { status: { conditions: [ACQUIRED] } }],
    ['delete', 'jobs/plain', BACKGROUND],
  ],
  'create or delete Pods, or change Nodes or Namespaces': [
    ['create', 'pods', newPod()],
    ['delete', 'pods/plain'],
    ['patch', 'nodes/node', LABEL],
    ['patch', 'namespaces/shop', { metadata: { labels: ENABLED } }],
  ],
};

const TABLE = rows('docs/operations/permissions.md', 'the operator may');

let site: ChartCluster;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  await site.cluster.createNamespace('shop');
  const create = (resource: string, object: object) =>
    site.cluster.expect('POST', pathOf(resource), object);
  await create('serviceaccounts', { metadata: { name: 'default' } });
  await create('nodes', { metadata: { name: 'node' } });
  await create('events', { metadata: { name: 'other' }, ...EVENT });
  await create('leases', election('election'));
  await create('leases', election('opted-in', { labels: ENABLED }));
  await create('leases', heartbeat('heartbeat'));
  // Without a token volume, a merge patch of the containers changes only the image.
  const spec = { automountServiceAccountToken: false, terminationGracePeriodSeconds: 0 };
  await create('pods', newPod({ labels: {}, metadata: { name: 'plain' }, spec }));
  await create('jobs', job({ name: 'plain' }, {}));
  const owner = { apiVersion: 'batch/v1', kind: 'CronJob', name: 'a', uid: 'a', controller: true };
  const scheduled = annotation('batch.kubernetes.io/cronjob-scheduled-timestamp').metadata;
  const annotations = { 'leasehold.dev/max-wait': '0s', 'leasehold.dev/on-timeout': 'skip' };
  const metadata = { name: 'waiting', ownerReferences: [owner], ...scheduled };
  await create('jobs', job(metadata, { labels: { [LOCK]: 'a' }, annotations }));
  return async () => {
    await site.denials.accept();
    await site[Symbol.asyncDispose]();
  };
});

function annotation(key: string): { metadata: object } {
  return { metadata: { annotations: { [key]: '1' } } };
}

function job(metadata: object, ofPods: object): object {
  const spec = { containers: [CONTAINER], restartPolicy: 'Never' };
  return { metadata, spec: { template: { metadata: ofPods, spec } } };
}

function pathOf(target: string): string {
  const [resource = ''] = target.split('/');
  const scope = CLUSTER_WIDE.includes(resource) ? '' : 'namespaces/shop/';
  return `/${GROUPS[resource] ?? 'api'}/v1/${scope}${target}`;
}

/** Returns each request as `row: verb target`, if it is allowed. */
async function allowedFor(token: string): Promise<string[]> {
  const allowed: string[] = [];
  for (const [row, requests] of Object.entries(REQUESTS)) {
    for (const [verb, target, given] of requests) {
      const path = pathOf(target);
      const body = verb === 'update' ? given(await site.cluster.expect('GET', path)) : given;
      const outcome = await outcomeOf(site.cluster, token, [METHODS[verb], path, body]);
      if (outcome === 'allowed') allowed.push(`${row}: ${verb} ${target}`);
    }
  }
  return allowed;
}

/** Returns the requests of the rows that have one of these cells in the column. */
function documented(column: number, ...cells: readonly string[]): string[] {
  return TABLE.filter((row) => cells.includes(row[column + 2] ?? '')).flatMap(([, row = '']) =>
    (REQUESTS[row] ?? []).map(([verb, target]) => `${row}: ${verb} ${target}`),
  );
}

/** Installs a release of its own, so that no cache of the API server can show the permissions of an earlier test. */
async function install(values: string): Promise<string> {
  const home = await namespaceForPods(site.cluster);
  // The other policies of Pod locks would apply to the operators of all releases.
  const all = `fullnameOverride=${home},operator.podLockPolicies.enabled=false,${values}`;
  await site.helm('install', home, chart, '-n', home, '--set', all);
  return (await podOf(site.cluster, home, 'operator-0', `${home}-operator`)).token;
}

describe.each([...COLUMNS.entries()])('column %i of the table, for %s,', (column, values) => {
  test('is true without policies', async () => {
    const token = await install(values);
    await expect.poll(() => allowedFor(token)).toEqual(documented(column, 'yes', 'unless limited'));
  });

  test('is true with limitWrites', async () => {
    const token = await install(`${values},operator.limitWrites=true`);
    await expect.poll(() => allowedFor(token)).toEqual(documented(column, 'yes'));
  });
});

test("the table has a row for each permission of the operator's ClusterRoles", async () => {
  expect(TABLE.map(([, row]) => row)).toEqual(Object.keys(REQUESTS));
  const sent = Object.values(REQUESTS)
    .flat()
    .map(([verb, target]) => `${verb} ${target.replace(/\/[^/]+/, '')}`);
  const granted = (await render('--set', 'operator.leaderLabel=true'))
    .filter(({ kind, metadata }) => kind === 'ClusterRole' && metadata.name.includes('operator'))
    .flatMap(({ rules = [] }) => rules)
    .flatMap(({ verbs, resources }) =>
      verbs.flatMap((verb) => resources.map((one) => `${verb} ${one}`)),
    );
  // A watch shows what a list shows, and only the guard checks `settle`.
  const untested = granted.filter((permission) => !sent.includes(permission));
  expect(untested.sort()).toEqual(['settle leases', 'watch leases', 'watch pods']);
});
