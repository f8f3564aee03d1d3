import { beforeAll, describe, expect, test } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
import { reportEnd } from '../../integration/any-server/kubelet.ts';
import { leaseNames, leasePath } from '../../../harness/cluster/helpers.ts';
import { useTools } from './fixture.ts';
import { chart, render } from '../../../harness/helm/helm.ts';
import { Site, leasehold } from './installed.ts';
import {
  EVERYTHING,
  FREE,
  LOCK_SERVERS,
  find,
  type Manifest,
} from '../../../harness/helm/manifests.ts';

const RELEASE = 'app.kubernetes.io/instance=leasehold';
/** A lock server in the guarded namespace. */
const ORDERS = ['--set', 'lockServers[0].name=orders,lockServers[0].namespace=billing'];
/** Whoever gets a lock in these tests does not get it by the ttl. */
const TTL = '600s';

interface Pod {
  readonly metadata: Pick<Manifest['metadata'], 'labels'>;
  readonly spec: { readonly containers: readonly { readonly args: readonly string[] }[] };
}

/** What stays after an uninstall. */
const KEPT = [
  'ClusterRole /leasehold-application',
  'ClusterRole /leasehold-repair',
  'ClusterRole /leasehold-viewer',
  'RoleBinding billing/leasehold-application',
];
const BILLING =
  'rbac.applications[0].namespace=billing,rbac.applications[0].serviceAccounts={worker,cron}';

let site: Site;

useTools();

beforeAll(async () => {
  site = await Site.open();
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
    ['everything', EVERYTHING],
    ['what it is free to pass on', FREE],
    ['lock servers', LOCK_SERVERS],
  ])('takes %s', async (_, options) => {
    // The Pod of `helm test` needs a ServiceAccount which is there.
    const manifests = (await render(...options)).filter(({ kind }) => kind !== 'Pod');
    expect(await site.dryRun(manifests)).toHaveLength(manifests.length);
  });

  test.each([
    ['Deployment', 'leasehold-operator'],
    ['Deployment', 'leasehold-server-orders'],
    ['Pod', 'leasehold-test'],
  ])('takes the %s %s under pod security "restricted"', async (kind, name) => {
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

describe('a release', () => {
  let operator: Program;
  let url: string;

  beforeAll(async () => {
    await site.helm('install', 'leasehold', chart, '-n', 'leasehold', ...EVERYTHING, ...ORDERS);
    await bind('viewer', 'shop', 'leasehold-viewer');
    await bind('repairer', 'shop', 'leasehold-repair');
    await bind('shopkeeper', 'shop', 'leasehold-application');
  });

  test('lets the operator do what it does', async () => {
    const installed = find(await render(...EVERYTHING), 'Deployment', 'leasehold-operator');
    const [container] = podOf(installed).spec.containers;
    const args = container?.args.map((word) => (word.startsWith('--port=') ? '--port=0' : word));
    const kubeconfig = await site.podKubeconfig('leasehold', 'leasehold-operator', 'operator-0');
    operator = start(kubeconfig, ...(args ?? []), '--election-namespace=leasehold');
    const [, port = ''] = await operator.printed(/"event":"started","port":(\d+)/);
    url = `http://127.0.0.1:${port}`;
    await eventually('the lead', async () => (await metrics()).includes('operator_leader 1'));
    // Who leads has yet to see everything.
    await eventually('readiness', async () => (await fetch(`${url}/readyz`)).status === 200);
    // The one that Helm made.
    expect((await election()).metadata.labels).toMatchObject({
      'app.kubernetes.io/managed-by': 'Helm',
    });
  });

  test('lets applications use locks and elections, in a guarded namespace too', async () => {
    const worker = await site.podKubeconfig('billing', 'worker', 'worker-0');
    const lock = await leasehold(worker, 'exec', 'invoices', '-n', 'billing', '--', 'true');
    expect(lock).toMatchObject({ code: 0, errors: '' });
    const lead = await leasehold(worker, 'elect', 'primary', '-n', 'billing', '--', 'true');
    expect(lead).toMatchObject({ code: 0, errors: '' });
    const elsewhere = await leasehold(worker, 'exec', 'invoices', '-n', 'shop', '--', 'true');
    expect(elsewhere.code).toBe(77);
  });

  test('gives renewals a place of their own in the queues of the API server', async () => {
    const token = await site.cluster.podToken('billing', 'worker', 'worker-0');
    const classify = async (path: string): Promise<unknown> => {
      const { headers } = await site.cluster.request('GET', path, undefined, { token });
      return headers['x-kubernetes-pf-flowschema-uid'];
    };
    const { metadata } = await site.cluster.expect<Manifest & { metadata: { uid: string } }>(
      'GET',
      '/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/leasehold',
    );
    // The server takes a new one into account a moment after it was created.
    await eventually('the FlowSchema', async () => {
      return (await classify(leasePath('billing', 'invoices'))) === metadata.uid;
    });
    expect(await classify(leasePath('billing'))).not.toBe(metadata.uid);
  });

  test('the operator settles the lock of an ended container in a guarded namespace', async () => {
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
    // The second in which the session began is unclear.
    const { creationTimestamp } = (await lease('billing', 'accounts')).metadata;
    const began = Date.parse(creationTimestamp ?? '');
    await eventually('the next second', () => Date.now() >= began + 1_000);
    await reportEnd(site.cluster, 'billing', 'dying');
    await waiting.printed(/mine/);
    expect(await waiting.finished).toMatchObject({ code: 0 });
    // Counted when the last of it was done, after the lock went.
    await operator.printed(/"event":"revoked"/);
    expect(await metrics()).toContain('leasehold_reclaims_total{proof="container-terminated"} 1');
    await dying.end('SIGKILL');
  });

  test('lock servers serve in a guarded namespace, and hand their locks over', async () => {
    const servers: Program[] = [];
    for (const name of ['server-0', 'server-1']) {
      const kubeconfig = await site.podKubeconfig('billing', 'leasehold-server-orders', name);
      const words = ['server', 'orders', '-n', 'billing', '--port=0', '--http-port=0'];
      const server = start(kubeconfig, ...words);
      const [, port = ''] = await eventually('its ports', () =>
        /metrics at port (\d+)/.exec(server.errors),
      );
      await eventually('readiness', async () => {
        return (await fetch(`http://127.0.0.1:${port}/readyz`)).status === 200;
      });
      servers.push(server);
    }
    for (const server of servers) {
      // Nothing but where it serves.
      expect(await server.end()).toMatchObject({
        code: 0,
        errors: expect.stringMatching(/^leasehold: serves orders at .*\n$/) as string,
      });
    }
  });

  test('lets people look, and those on call mend', async () => {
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

  test('helm test does what its Pod does', async () => {
    const manifests = await render(...EVERYTHING);
    const [container] = podOf(find(manifests, 'Pod', 'leasehold-test')).spec.containers;
    const tester = await site.podKubeconfig('leasehold', 'leasehold-tester', 'tester');
    const [command = '', ...words] = container?.args ?? [];
    const done = await leasehold(tester, command, '-n', 'leasehold', ...words);
    expect(done).toMatchObject({ code: 0 });
    expect(done.output).toMatch(/^v\d+\./);
  });

  test('refuses a second operator in its namespace', async () => {
    const second = ['install', 'second', chart, '-n', 'leasehold'];
    await expect(site.helm(...second)).rejects.toThrow(
      'Lease leasehold-operator belongs to release leasehold in namespace leasehold: a namespace has one operator',
    );
  });

  test('an upgrade leaves locks, and who leads, as they are', async () => {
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

  test('was refused nothing', async () => {
    expect(await metrics()).not.toMatch(/leasehold_api_requests_total\{[^}]*code="40[13]"/);
  });

  test('an upgrade with a namespace that does not exist changes nothing, and names it', async () => {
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

  test('the guard belongs to one release', async () => {
    const second = ['install', 'second', chart, '-n', 'shop', '--set', 'guard.enabled=true'];
    await expect(site.helm(...second)).rejects.toThrow('so set guard.enabled=false here');
  });

  test('an uninstall leaves what applications need, and nothing else', async () => {
    expect((await site.list(RELEASE)).length).toBeGreaterThan(20);
    // While a replica still runs.
    await site.helm('uninstall', 'leasehold', '-n', 'leasehold');
    await operator.end();
    expect(await site.list(RELEASE)).toEqual(KEPT);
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
    return Program.start(words, { KUBECONFIG: kubeconfig });
  }

  /** A holder, or a waiter. */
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

describe('releases of the same name in several namespaces', () => {
  test('use what an uninstalled one has left, and take nothing from each other', async () => {
    const install = ['install', 'leasehold', chart, '--set', BILLING, '-n'];
    await site.helm(...install, 'locks');
    await site.helm(...install, 'shop');
    const all = await site.list(RELEASE);
    expect(all).toEqual(expect.arrayContaining(KEPT));
    await site.helm('uninstall', 'leasehold', '-n', 'shop');
    const left = all.filter((each) => !/ shop\/|\.shop$/.test(each));
    expect(left.length).toBeLessThan(all.length - 8);
    expect(await site.list(RELEASE)).toEqual(left);
    await site.helm('uninstall', 'leasehold', '-n', 'locks');
    expect(await site.list(RELEASE)).toEqual(KEPT);
  });

  test('say what to do where they need another role than that which is there', async () => {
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

  test('are rid of everything by a value', async () => {
    const release = ['leasehold', chart, '-n', 'leasehold', '--set', BILLING];
    // The owner of what was kept takes it back.
    await site.helm('install', ...release);
    await site.helm('upgrade', ...release, '--set', 'rbac.keep=false');
    await site.helm('uninstall', 'leasehold', '-n', 'leasehold');
    expect(await site.list(RELEASE)).toEqual([]);
  });
});

test('names of digits alone are names, and an upgrade leaves replicas to an autoscaler', async () => {
  await site.cluster.createNamespace('4444412');
  const release = ['2024', chart, '-n', '4444412', '--set-string', 'lockServers[0].name=1'];
  await site.helm('install', ...release);
  const server = ['deployment', '2024-leasehold-server-1', '-n', '4444412'];
  await site.kubectl('scale', '--replicas=7', ...server);
  await site.helm('upgrade', ...release, '--set', 'lockServers[0].replicas=null');
  expect(await site.kubectl('get', ...server, '-o', 'jsonpath={.spec.replicas}')).toBe('7');
  await site.helm('uninstall', '2024', '-n', '4444412');
  // As docs/install.md says.
  const label = 'app.kubernetes.io/instance=2024';
  await site.kubectl('delete', 'clusterrole,rolebinding', '-A', '-l', label);
  expect(await site.list(label)).toEqual([]);
});

test('a namespace in which the chart creates nothing may come later', async () => {
  const values = 'rbac.create=false,operator.namespaces={later}';
  const install = ['install', 'later', chart, '-n', 'restricted', '--dry-run=server'];
  expect(await site.helm(...install, '--set', values)).toContain('--namespace=later');
});

test('whoever is admin of a namespace can install the operator for it', async () => {
  await site.cluster.createNamespace('own');
  // What the ClusterRole `admin` is made of, by a controller that does not run here.
  for (const part of ['admin', 'edit', 'view']) {
    await bind('owner', 'own', `system:aggregate-to-${part}`);
  }
  const release = ['leasehold', '-n', 'own', '--kube-as-user=owner'];
  const own = 'operator.namespaces={own},rbac.roles=false,operator.priorityClass.create=false';
  await site.helm('install', ...release.toSpliced(1, 0, chart), '--set', own);
  expect(await site.list(RELEASE)).toContain('Deployment own/leasehold-operator');
  await site.helm('uninstall', ...release);
  expect(await site.list(RELEASE)).toEqual([]);
});

test('the operator creates the Lease of its election if the chart does not', async () => {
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

test('kubectl installs the same without Helm, and removes it', async () => {
  const applied = await site.kubectl('apply', '-k', 'deploy');
  expect(applied).toContain('deployment.apps/leasehold-operator created');
  expect(applied).toContain('clusterrole.rbac.authorization.k8s.io/leasehold-application created');
  expect((await site.list(RELEASE)).length).toBeGreaterThan(10);
  await site.kubectl('delete', '-k', 'deploy', '--wait=false');
  expect(await site.list(RELEASE)).toEqual([]);
});

/** A Pod, or the one that a Deployment makes. */
function podOf(manifest: Manifest): Pod {
  if (manifest.kind === 'Pod') return manifest as unknown as Pod;
  return (manifest.spec as { readonly template: Pod }).template;
}

async function lease(namespace: string, name: string): Promise<Lease> {
  return site.cluster.expect<Lease>('GET', leasePath(namespace, name));
}

/** As a person does it: the ClusterRole of the chart, in one namespace. */
async function bind(user: string, namespace: string, role: string): Promise<void> {
  const words = ['rolebinding', `${user}.${role}`, `--clusterrole=${role}`, `--user=${user}`];
  await site.kubectl('create', ...words, '-n', namespace);
}
