import { beforeAll, describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
import { reportEnd } from '../../integration/support/kubelet.ts';
import { leaseNames, leasePath } from '../../../harness/cluster/helpers.ts';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { useTools } from './fixture.ts';
import { chart, render } from '../../../harness/helm/helm.ts';
import { ChartCluster, leasehold } from './installed.ts';
import {
  EVERYTHING,
  FREE_FORM_VALUES,
  LOCK_SERVERS,
  find,
  type Manifest,
} from '../../../harness/helm/manifests.ts';

const RELEASE = 'app.kubernetes.io/instance=leasehold';
/** Helm flags that add the lock server `orders` in the namespace `billing`, where the guard is enforced. */
const ORDERS = ['--set', 'lockServers[0].name=orders,lockServers[0].namespace=billing'];
/** Long enough that no lock in these tests is freed by an expired TTL. */
const TTL = '600s';

interface Pod {
  readonly metadata: Pick<Manifest['metadata'], 'labels'>;
  readonly spec: { readonly containers: readonly { readonly args: readonly string[] }[] };
}

/** The objects that remain after an uninstall. */
const RETAINED_OBJECTS = [
  'ClusterRole /leasehold-application',
  'ClusterRole /leasehold-repair',
  'ClusterRole /leasehold-viewer',
  'RoleBinding billing/leasehold-application',
];
const BILLING =
  'rbac.applications[0].namespace=billing,rbac.applications[0].serviceAccounts={worker,cron}';

let site: ChartCluster;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  for (const namespace of ['leasehold', 'billing', 'shop', 'restricted', 'locks', 'monitoring']) {
    await site.cluster.createNamespace(namespace);
  }
  const label = ['label', 'namespace'];
  await site.kubectl(...label, 'restricted', 'pod-security.kubernetes.io/enforce=restricted');
  await site.kubectl(...label, 'billing', 'leasehold.dev/guard=enforced');
  return () => site[Symbol.asyncDispose]();
});

describe('the API server', () => {
  test.each([
    ['the defaults', []],
    ['all features enabled', EVERYTHING],
    ['pass-through values', FREE_FORM_VALUES],
    ['lock servers', LOCK_SERVERS],
  ])('accepts the chart rendered with %s', async (_, options) => {
    // Skip the Pod of `helm test`, which needs an existing ServiceAccount.
    const manifests = (await render(...options)).filter(({ kind }) => kind !== 'Pod');
    expect(await site.dryRun(manifests)).toHaveLength(manifests.length);
  });

  test.each([
    ['Deployment', 'leasehold-operator'],
    ['Deployment', 'leasehold-server-orders'],
    ['Pod', 'leasehold-test'],
  ])('accepts the %s %s under the Pod Security Standard "restricted"', async (kind, name) => {
    const { metadata, spec: given } = podOf(find(await render(...LOCK_SERVERS), kind, name));
    const spec = { ...given, serviceAccountName: 'default', priorityClassName: undefined };
    await site.cluster.request('POST', '/api/v1/namespaces/restricted/serviceaccounts', {
      metadata: { name: 'default' },
    });
    const { status, body } = await site.cluster.request<{ message?: string }>(
      'POST',
      '/api/v1/namespaces/restricted/pods?dryRun=All&fieldValidation=Strict',
      { metadata: { labels: metadata.labels, name: 'pod' }, spec },
    );
    expect(body.message ?? '').toBe('');
    expect(status).toBe(201);
  });
});

describe('an installed Helm release', () => {
  let operator: Program;
  let url: string;

  beforeAll(async () => {
    await site.helm('install', 'leasehold', chart, '-n', 'leasehold', ...EVERYTHING, ...ORDERS);
    await bind('viewer', 'shop', 'leasehold-viewer');
    await bind('repairer', 'shop', 'leasehold-repair');
    await bind('shopkeeper', 'shop', 'leasehold-application');
  });

  test('grants the operator the permissions to lead and become ready', async () => {
    const installed = find(await render(...EVERYTHING), 'Deployment', 'leasehold-operator');
    const [container] = podOf(installed).spec.containers;
    const args = container?.args.map((word) => (word.startsWith('--port=') ? '--port=0' : word));
    const kubeconfig = await site.podKubeconfig('leasehold', 'leasehold-operator', 'operator-0');
    operator = start(kubeconfig, ...(args ?? []), '--election-namespace=leasehold');
    const [, port = ''] = await operator.printed(/"event":"started","port":(\d+)/);
    url = `http://127.0.0.1:${port}`;
    await eventually('the lead', async () => (await metrics()).includes('operator_leader 1'));
    // A new leader is not ready until its caches have synced.
    await eventually('readiness', async () => (await fetch(`${url}/readyz`)).status === 200);
    // The operator must use the Lease that Helm created.
    expect((await election()).metadata.labels).toMatchObject({
      'app.kubernetes.io/managed-by': 'Helm',
    });
  });

  test('lets applications use locks and elections, even in a namespace that enforces the guard', async () => {
    const worker = await site.podKubeconfig('billing', 'worker', 'worker-0');
    const lock = await leasehold(worker, 'exec', 'invoices', '-n', 'billing', '--', 'true');
    expect(lock).toMatchObject({ code: 0, errors: '' });
    const lead = await leasehold(worker, 'elect', 'primary', '-n', 'billing', '--', 'true');
    expect(lead).toMatchObject({ code: 0, errors: '' });
    const elsewhere = await leasehold(worker, 'exec', 'invoices', '-n', 'shop', '--', 'true');
    expect(elsewhere.code).toBe(77);
  });

  test('has a FlowSchema that matches requests for a single Lease, such as renewals, but not list requests', async () => {
    const token = await site.cluster.podToken('billing', 'worker', 'worker-0');
    const classify = async (path: string): Promise<unknown> => {
      const { headers } = await site.cluster.request('GET', path, undefined, { token });
      return headers['x-kubernetes-pf-flowschema-uid'];
    };
    const { metadata } = await site.cluster.expect<Manifest & { metadata: { uid: string } }>(
      'GET',
      '/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/leasehold',
    );
    // A new FlowSchema takes effect shortly after it is created.
    await eventually('the FlowSchema', async () => {
      return (await classify(leasePath('billing', 'invoices'))) === metadata.uid;
    });
    expect(await classify(leasePath('billing'))).not.toBe(metadata.uid);
  });

  test('lets the operator free the lock of a terminated container in a guarded namespace', async () => {
    const kubeconfig = await site.podKubeconfig('billing', 'worker', 'dying');
    const dying = exec(kubeconfig, 'billing', 'accounts', 'echo held; exec sleep 600');
    await dying.printed(/held/);
    const next = await site.podKubeconfig('billing', 'worker', 'next');
    const waiting = exec(next, 'billing', 'accounts', 'echo mine');
    await eventually('a waiter', async () =>
      Object.keys((await lease('billing', 'accounts')).metadata.annotations ?? {}).some((key) =>
        key.startsWith('queue.'),
      ),
    );
    process.kill(dying.pid, 'SIGSTOP');
    // Wait for the next second, because Kubernetes timestamps have a resolution of one second. If the session's
    // creation and the container's termination were in the same second, the operator could not tell which came first.
    const { creationTimestamp } = (await lease('billing', 'accounts')).metadata;
    const began = Date.parse(creationTimestamp ?? '');
    await eventually('the next second', () => Date.now() >= began + 1_000);
    await reportEnd(site.cluster, 'billing', 'dying');
    await waiting.printed(/mine/);
    expect(await waiting.finished).toMatchObject({ code: 0 });
    // Wait for the `revoked` log line. The operator frees the lock first and increments the metric afterwards, so the
    // metric may not be updated yet.
    await operator.printed(/"event":"revoked"/);
    expect(await metrics()).toContain('leasehold_reclaims_total{proof="container-terminated"} 1');
    await dying.end('SIGKILL');
  });

  test('lets lock servers start and shut down cleanly in a guarded namespace', async () => {
    const servers: Program[] = [];
    for (const name of ['server-0', 'server-1']) {
      const kubeconfig = await site.podKubeconfig('billing', 'leasehold-server-orders', name);
      const words = ['server', 'orders', '-n', 'billing', '--port=0', '--http-port=0'];
      const server = start(kubeconfig, ...words, '--ttl', TTL);
      const [, port = ''] = await eventually('its ports', () =>
        /metrics at port (\d+)/.exec(server.errors),
      );
      await eventually('readiness', async () => {
        return (await fetch(`http://127.0.0.1:${port}/readyz`)).status === 200;
      });
      servers.push(server);
    }
    for (const server of servers) {
      // The only output is the line with the server's address.
      expect(await server.end()).toMatchObject({
        code: 0,
        errors: expect.stringMatching(/^leasehold: serves orders at .*\n$/) as string,
      });
    }
  });

  test('lets the viewer role inspect locks, and lets only the repair role force-release a lock', async () => {
    const [viewer, repairer, shopkeeper] = await Promise.all(
      ['viewer', 'repairer', 'shopkeeper'].map((user) => site.userKubeconfig(user)),
    );
    const holder = exec(shopkeeper ?? '', 'shop', 'till', 'echo held; exec sleep 600');
    await holder.printed(/held/);
    const listed = await leasehold(viewer ?? '', 'ls', '-n', 'shop');
    expect(listed).toMatchObject({ code: 0, errors: '' });
    expect(listed.output).toContain('till');
    const described = await leasehold(viewer ?? '', 'describe', 'till', '-n', 'shop');
    expect(described).toMatchObject({ code: 0, errors: '' });
    const words = ['release', 'till', '-n', 'shop', '--force', '--yes'];
    expect((await leasehold(viewer ?? '', ...words)).code).toBe(77);
    expect(await leasehold(repairer ?? '', ...words)).toMatchObject({ code: 0 });
    expect((await holder.finished).code).not.toBe(0);
  });

  test('lets the command of the `helm test` Pod succeed', async () => {
    const manifests = await render(...EVERYTHING);
    const [container] = podOf(find(manifests, 'Pod', 'leasehold-test')).spec.containers;
    const tester = await site.podKubeconfig('leasehold', 'leasehold-tester', 'tester');
    const [command = '', ...words] = container?.args ?? [];
    const done = await leasehold(tester, command, '-n', 'leasehold', ...words);
    expect(done).toMatchObject({ code: 0 });
    expect(done.output).toMatch(/^v\d+\./);
  });

  test('prevents installing a second operator in the same namespace', async () => {
    const second = ['install', 'second', chart, '-n', 'leasehold'];
    await expect(site.helm(...second)).rejects.toThrow(
      'Lease leasehold-operator belongs to release leasehold in namespace leasehold: a namespace has one operator',
    );
  });

  test('keeps held locks and the current leader during an upgrade', async () => {
    const worker = await site.podKubeconfig('billing', 'worker', 'upgraded');
    const holder = exec(worker, 'billing', 'kept', 'echo held; exec cat');
    await holder.printed(/held/);
    const [held, led] = [await lease('billing', 'kept'), await election()];
    const values = ['--set', 'operator.replicas=4,operator.podLabels.tier=one'];
    await site.helm('upgrade', 'leasehold', chart, '-n', 'leasehold', ...EVERYTHING, ...values);
    expect(await lease('billing', 'kept')).toEqual(held);
    const now = await election();
    expect(now.metadata.uid).toBe(led.metadata.uid);
    expect(now.spec).toMatchObject({
      holderIdentity: led.spec?.holderIdentity,
      acquireTime: led.spec?.acquireTime,
    });
    holder.child.stdin?.end();
    expect(await holder.finished).toMatchObject({ code: 0 });
  });

  test('grants every permission that the operator uses: no operator request got 401 or 403', async () => {
    expect(await metrics()).not.toMatch(/leasehold_api_requests_total\{[^}]*code="40[13]"/);
  });

  test('rejects an upgrade whose values refer to a missing namespace, and names that namespace in the error', async () => {
    const upgrade = ['upgrade', 'leasehold', chart, '-n', 'leasehold', ...EVERYTHING, ...ORDERS];
    for (const [value, name] of [
      [
        'rbac.applications[0].serviceAccounts={worker},rbac.applications[0].namespace',
        'rbac.applications',
      ],
      ['operator.namespaces[0]', 'operator.namespaces'],
      ['lockServers[0].namespace', 'lockServers'],
      ['metrics.serviceMonitor.namespace', 'metrics.serviceMonitor'],
    ] as const) {
      await expect(site.helm(...upgrade, '--set', `${value}=typo`)).rejects.toThrow(
        `${name} names the namespace typo, which does not exist`,
      );
    }
    const history = await site.helm('history', 'leasehold', '-n', 'leasehold', '-o', 'json');
    expect(history).not.toContain('"failed"');
  });

  test('prevents installing a second Helm release that also enables the guard', async () => {
    const second = ['install', 'second', chart, '-n', 'shop', '--set', 'guard.enabled=true'];
    await expect(site.helm(...second)).rejects.toThrow('so set guard.enabled=false here');
  });

  test('leaves only the user-facing ClusterRoles and the application RoleBindings after an uninstall', async () => {
    expect((await site.list(RELEASE)).length).toBeGreaterThan(20);
    // Uninstall while an operator replica is still running.
    await site.helm('uninstall', 'leasehold', '-n', 'leasehold');
    await operator.end();
    expect(await site.list(RELEASE)).toEqual(RETAINED_OBJECTS);
    const worker = await site.podKubeconfig('billing', 'worker', 'after');
    const lock = await leasehold(worker, 'exec', 'invoices', '-n', 'billing', '--', 'true');
    expect(lock).toMatchObject({ code: 0, errors: '' });
    expect(await leaseNames(site.cluster, 'leasehold')).toEqual([]);
    const everything = await site.list('');
    const guard = everything.filter((each) => each.includes('leasehold-guard'));
    expect(guard).toEqual([]);
    expect(everything.filter((each) => /\/sh\.helm\./.test(each))).toEqual([]);
  });

  function start(kubeconfig: string, ...words: readonly string[]): Program {
    return Program.start(words, { KUBECONFIG: kubeconfig, LEASEHOLD_CONTAINER: 'main' });
  }

  /** Starts `leasehold exec`, which holds the lock or waits for it. */
  function exec(kubeconfig: string, where: string, lock: string, script: string): Program {
    const command = ['--', 'sh', '-c', script];
    return start(kubeconfig, 'exec', lock, '-n', where, '--ttl', TTL, ...command);
  }

  async function metrics(): Promise<string> {
    return (await fetch(`${url}/metrics`)).text();
  }

  function election(): Promise<Lease> {
    return lease('leasehold', 'leasehold-operator');
  }
});

describe('Helm releases with the same name in several namespaces', () => {
  test("reuse the roles left by an uninstalled Helm release, and do not delete each other's objects", async () => {
    const install = ['install', 'leasehold', chart, '--set', BILLING, '-n'];
    await site.helm(...install, 'locks');
    await site.helm(...install, 'shop');
    const all = await site.list(RELEASE);
    expect(all).toEqual(expect.arrayContaining(RETAINED_OBJECTS));
    await site.helm('uninstall', 'leasehold', '-n', 'shop');
    const left = all.filter((each) => !/ shop\/|\.shop$/.test(each));
    expect(left.length).toBeLessThan(all.length - 8);
    expect(await site.list(RELEASE)).toEqual(left);
    await site.helm('uninstall', 'leasehold', '-n', 'locks');
    expect(await site.list(RELEASE)).toEqual(RETAINED_OBJECTS);
  });

  test('refuse to change a RoleBinding of another Helm release, and print a kubectl command that transfers it', async () => {
    const other = BILLING.replace('cron', 'other');
    const install = ['install', 'leasehold', chart, '-n', 'locks', '--set', other];
    const refusal = await site.helm(...install).catch(String);
    expect(refusal).toContain(
      'belongs to release leasehold in namespace leasehold. Give this release',
    );
    const [, ...words] = /kubectl (annotate .*)/.exec(refusal)?.[1]?.split(' ') ?? [];
    await site.kubectl('annotate', ...words);
    await site.helm(...install);
    await site.helm('uninstall', 'leasehold', '-n', 'locks');
    await site.kubectl('annotate', ...words.with(-1, 'meta.helm.sh/release-namespace=leasehold'));
  });

  test('leave nothing behind with rbac.keep=false', async () => {
    const release = ['leasehold', chart, '-n', 'leasehold', '--set', BILLING];
    // Earlier tests have left RBAC objects behind. Reinstall the Helm release that owns those objects, so that Helm
    // adopts them again.
    await site.helm('install', ...release);
    await site.helm('upgrade', ...release, '--set', 'rbac.keep=false');
    await site.helm('uninstall', 'leasehold', '-n', 'leasehold');
    expect(await site.list(RELEASE)).toEqual([]);
  });
});

test('the chart accepts all-digit names, and an upgrade with replicas=null keeps the replica count of an autoscaler', async () => {
  await site.cluster.createNamespace('4444412');
  const release = ['2024', chart, '-n', '4444412', '--set-string', 'lockServers[0].name=1'];
  await site.helm('install', ...release);
  const server = ['deployment', '2024-leasehold-server-1', '-n', '4444412'];
  await site.kubectl('scale', '--replicas=7', ...server);
  await site.helm('upgrade', ...release, '--set', 'lockServers[0].replicas=null');
  expect(await site.kubectl('get', ...server, '-o', 'jsonpath={.spec.replicas}')).toBe('7');
  await site.helm('uninstall', '2024', '-n', '4444412');
  // The cleanup command from docs/operations/install.md.
  const label = 'app.kubernetes.io/instance=2024';
  await site.kubectl('delete', 'clusterrole,rolebinding', '-A', '-l', label);
  expect(await site.list(label)).toEqual([]);
});

test('the chart can be installed for a missing namespace if it creates no objects in that namespace', async () => {
  const values = 'rbac.create=false,operator.namespaces={later}';
  const install = ['install', 'later', chart, '-n', 'restricted', '--dry-run=server'];
  expect(await site.helm(...install, '--set', values)).toContain('--namespace=later');
});

test('a namespace admin can install the operator for that namespace by the recipe, and the defaults fail before any change', async () => {
  await site.cluster.createNamespace('own');
  // The ClusterRole `admin` has no rules here, because the test cluster has no aggregation controller. Bind the
  // ClusterRoles that `admin` would aggregate instead.
  for (const part of ['admin', 'edit', 'view']) {
    await bind('owner', 'own', `system:aggregate-to-${part}`);
  }
  const release = ['leasehold', '-n', 'own', '--kube-as-user=owner'];
  const install = (...options: readonly string[]) =>
    site.helm('install', ...release.toSpliced(1, 0, chart), ...options);
  await expect(install('--set', 'rbac.roles=false')).rejects.toThrow('need cluster-wide rights');
  expect(await site.kubectl('get', 'secrets,roles,deployments', '-n', 'own')).toBe('');

  const recipe = codeBlockWith('docs/operations/install.md', 'rbac.roles=false').replace(
    '{billing}',
    '{own}',
  );
  const flags = recipe.replaceAll("'", '').match(/--set \S+/g) ?? [];
  expect(await install(...flags.flatMap((flag) => flag.split(' ')))).toContain('Pod locks are on');
  expect(await site.list(RELEASE)).toContain('Deployment own/leasehold-operator');
  await site.helm('uninstall', ...release);
  expect(await site.list(RELEASE)).toEqual([]);
});

test('with operator.createLease=false, the operator creates its own leader election Lease', async () => {
  await site.cluster.createNamespace('argo');
  const values =
    'operator.createLease=false,operator.namespaces={argo},rbac.roles=false,operator.priorityClass.create=false';
  await site.helm('install', 'leasehold', chart, '-n', 'argo', '--set', values);
  expect(await leaseNames(site.cluster, 'argo')).toEqual([]);
  const kubeconfig = await site.podKubeconfig('argo', 'leasehold-operator', 'operator-0');
  const words = ['operator', '--port=0', '--namespace=argo', '--election-namespace=argo'];
  const operator = Program.start(words, { KUBECONFIG: kubeconfig });
  await eventually('its Lease', async () =>
    (await leaseNames(site.cluster, 'argo')).includes('leasehold-operator'),
  );
  await operator.end();
  await site.helm('uninstall', 'leasehold', '-n', 'argo');
});

test('Helm installs again after the deletion of an election that a replica has recreated', async () => {
  const home = await site.cluster.createNamespace();
  const install = () => site.helm('install', 'again', chart, '-n', home, '--set=rbac.create=false');
  await site.cluster.expect('POST', leasePath(home), { metadata: { name: 'leasehold-operator' } });
  await expect(install()).rejects.toThrow(/Lease "leasehold-operator".* cannot be imported/);
  await site.kubectl('delete', 'lease', 'leasehold-operator', '-n', home);
  await install();
  await site.helm('uninstall', 'again', '-n', home);
});

test('kubectl installs and removes deploy/ without Helm', async () => {
  const applied = await site.kubectl('apply', '-k', 'deploy');
  expect(applied).toContain('deployment.apps/leasehold-operator created');
  expect(applied).toContain('clusterrole.rbac.authorization.k8s.io/leasehold-application created');
  expect((await site.list(RELEASE)).length).toBeGreaterThan(10);
  // Fields that the server defaults inside an atomic list would conflict here.
  await site.kubectl('apply', '--server-side', '-k', 'deploy');
  await site.kubectl('delete', '-k', 'deploy', '--wait=false');
  expect(await site.list(RELEASE)).toEqual([]);
});

/** Returns the Pod, or the Pod template of a Deployment. */
function podOf(manifest: Manifest): Pod {
  if (manifest.kind === 'Pod') return manifest as unknown as Pod;
  return (manifest.spec as { readonly template: Pod }).template;
}

async function lease(namespace: string, name: string): Promise<Lease> {
  return site.cluster.expect<Lease>('GET', leasePath(namespace, name));
}

/** Binds a ClusterRole to a user in one namespace, as an administrator would. */
async function bind(user: string, namespace: string, role: string): Promise<void> {
  const words = ['rolebinding', `${user}.${role}`, `--clusterrole=${role}`, `--user=${user}`];
  await site.kubectl('create', ...words, '-n', namespace);
}
