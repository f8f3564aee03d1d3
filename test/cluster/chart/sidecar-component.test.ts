import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { loadAll } from 'js-yaml';
import { beforeAll, describe, expect, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { manifestsIn } from '../../../harness/docs/manifests.ts';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { VERSION } from '../../../src/client/version.ts';
import { ROOT } from '../../../harness/util/root.ts';

const ALL = 'leasehold/deploy/sidecar';
const OPT_IN = `${ALL}/opt-in`;
const LABEL = 'leasehold.dev/sidecar';
const API_VERSIONS = {
  Deployment: 'apps/v1',
  StatefulSet: 'apps/v1',
  DaemonSet: 'apps/v1',
  Job: 'batch/v1',
  CronJob: 'batch/v1',
};
type Kind = keyof typeof API_VERSIONS;
const KINDS = Object.keys(API_VERSIONS) as Kind[];

interface Container {
  readonly name: string;
  readonly image?: string;
  readonly env?: readonly { readonly name: string }[];
  readonly securityContext?: { readonly runAsUser?: number };
}

interface Template {
  readonly spec: { readonly initContainers: readonly Container[] };
}

interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: {
    readonly template?: Template;
    readonly jobTemplate?: { readonly spec: { readonly template: Template } };
  };
}

/**
 * Returns a container spec that passes admission in the test namespace. The spec satisfies the Pod Security Standard
 * `restricted`, and sets the memory limit that the namespace's quota requires.
 */
function container(name: string): object {
  return {
    name,
    image: name,
    resources: { limits: { memory: '64Mi' } },
    securityContext: {
      runAsNonRoot: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    },
  };
}

function manifest(kind: Kind, name: string, spec: object, labels = {}): object {
  return {
    apiVersion: API_VERSIONS[kind],
    kind,
    metadata: { name, labels },
    spec: kind === 'CronJob' ? { schedule: '@daily', jobTemplate: { spec } } : spec,
  };
}

/** Returns a workload with an init container `migrate`. `label` is the value of its `leasehold.dev/sidecar` label. */
function workload(kind: Kind, name: string, label?: string): object {
  const labels = { app: name };
  const isJob = API_VERSIONS[kind] === 'batch/v1';
  const pod = {
    restartPolicy: isJob ? 'Never' : 'Always',
    initContainers: [container('migrate')],
    containers: [container('main')],
  };
  const spec = {
    ...(!isJob && { selector: { matchLabels: labels } }),
    template: { metadata: { labels }, spec: pod },
  };
  return manifest(kind, name, spec, label === undefined ? {} : { [LABEL]: label });
}

function templateOf({ spec }: Manifest): Template | undefined {
  return spec?.template ?? spec?.jobTemplate?.spec.template;
}

/** The names of the init containers, by the name of the workload. */
function initContainersIn(manifests: readonly Manifest[]): Record<string, string> {
  return Object.fromEntries(
    manifests.flatMap((one) => {
      const names = templateOf(one)?.spec.initContainers.map(({ name }) => name);
      return names ? [[one.metadata.name, names.join()]] : [];
    }),
  );
}

function sidecarIn(manifests: readonly Manifest[]): Container | undefined {
  return manifests.flatMap((one) => templateOf(one)?.spec.initContainers ?? [])[0];
}

const directory = useDirectory();
let cluster: ClusterAccess;
let namespace: string;

beforeAll(async () => {
  cluster = await sharedCluster();
  namespace = await cluster.createNamespace();
  await kubectl(['label', 'namespace', namespace, 'pod-security.kubernetes.io/enforce=restricted']);
  await kubectl(['create', 'serviceaccount', 'default']);
  await kubectl(['create', 'quota', 'memory', '--hard=limits.memory=1Gi']);
  // Write the quota's status directly, because the test cluster has no quota controller. The API server does not
  // enforce a quota that has no status.
  const status = { hard: { 'limits.memory': '1Gi' }, used: { 'limits.memory': '0' } };
  const patch = ['--subresource=status', '--type=merge', '--patch', JSON.stringify({ status })];
  await kubectl(['patch', 'quota', 'memory', ...patch]);
  return async () => {
    await cluster.deleteNamespace(namespace);
    cluster.close();
  };
});

async function kubectl(words: readonly string[], input = ''): Promise<string> {
  const env = { ...process.env, KUBECONFIG: cluster.kubeconfigPath };
  const running = promisify(execFile)(await findKubectl(), ['-n', namespace, ...words], { env });
  running.child.stdin?.end(input === '' ? undefined : input);
  return (await running).stdout;
}

/** Writes the files next to a symlink to this repository, and builds the top-level Kustomization. */
async function build(files: Readonly<Record<string, object>>): Promise<Manifest[]> {
  const root = await mkdtemp(directory('build-'));
  await symlink(ROOT, join(root, 'leasehold'));
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    const documents = [content].flat().map((document) => JSON.stringify(document));
    await writeFile(join(root, name), documents.join('\n---\n'));
  }
  return loadAll(await kubectl(['kustomize', root])) as Manifest[];
}

function buildWith(component: string, workloads: readonly object[]): Promise<Manifest[]> {
  return build({
    'kustomization.yaml': { resources: ['workloads.yaml'], components: [component] },
    'workloads.yaml': workloads,
  });
}

/**
 * Expects that the API server accepts the manifests in a dry run. Each Pod template is also submitted as a Pod, because
 * quotas and Pod Security are enforced only for Pods.
 */
async function expectAccepted(manifests: readonly Manifest[]): Promise<void> {
  const pods = manifests.flatMap((one) => {
    const { spec } = templateOf(one) ?? {};
    return spec ? { apiVersion: 'v1', kind: 'Pod', metadata: one.metadata, spec } : [];
  });
  const items = [...manifests, ...pods];
  const list = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
  const output = await kubectl(['create', '--dry-run=server', '-f', '-'], list);
  expect(output.match(/ created /g)).toHaveLength(items.length);
}

describe.each([
  { component: ALL, label: undefined },
  { component: OPT_IN, label: 'true' },
])('the component $component', ({ component, label }) => {
  const workloads = KINDS.map((kind) => workload(kind, kind.toLowerCase(), label));
  const everywhere = (names: string): object =>
    Object.fromEntries(KINDS.map((kind) => [kind.toLowerCase(), names]));

  test('adds a sidecar to every workload kind, and the Pods pass Pod Security "restricted" and a memory quota', async () => {
    const built = await buildWith(component, workloads);
    expect(initContainersIn(built)).toEqual(everywhere('leasehold,migrate'));
    await expectAccepted(built);
  });

  test('does not change a custom resource that uses a built-in kind name, such as Deployment', async () => {
    const custom = KINDS.map((kind) => ({
      ...workload(kind, kind.toLowerCase(), 'true'),
      apiVersion: 'apps.kruise.io/v1beta1',
    }));
    expect(await buildWith(component, custom)).toEqual(expect.arrayContaining(custom));
  });

  test('with the `first` transformer, keeps the sidecar first although an overlay patches another init container', async () => {
    const template = { spec: { initContainers: [{ name: 'migrate', image: 'patched' }] } };
    const built = await build({
      'base/kustomization.yaml': { resources: ['workloads.yaml'], components: [`../${component}`] },
      'base/workloads.yaml': [...workloads, workload('Deployment', 'redis', 'false')],
      'patches.yaml': KINDS.map((kind) => manifest(kind, kind.toLowerCase(), { template })),
      'kustomization.yaml': {
        resources: ['base'],
        patches: [{ path: 'patches.yaml' }],
        transformers: [`${ALL}/first`],
      },
    });
    expect(initContainersIn(built)).toEqual({
      ...everywhere('leasehold,migrate'),
      redis: 'migrate',
    });
    await expectAccepted(built);
  });
});

test.for([
  [ALL, 'leasehold,migrate'],
  [OPT_IN, 'migrate'],
] as const)('%s selects workloads by their label', async ([component, unlabelled]) => {
  const built = await buildWith(component, [
    workload('Deployment', 'wanted', 'true'),
    workload('Deployment', 'unwanted', 'false'),
    workload('CronJob', 'unwanted-job', 'false'),
    workload('StatefulSet', 'unlabelled'),
  ]);
  expect(initContainersIn(built)).toEqual({
    wanted: 'leasehold,migrate',
    unlabelled,
    unwanted: 'migrate',
    'unwanted-job': 'migrate',
  });
});

test('one Kustomization can include two applications that both use the opt-in component', async () => {
  const application = (name: string): Record<string, object> => ({
    [`${name}/kustomization.yaml`]: { resources: ['app.yaml'], components: [`../${OPT_IN}`] },
    [`${name}/app.yaml`]: workload('Deployment', name, 'true'),
  });
  const built = await build({
    ...application('invoices'),
    ...application('reports'),
    'kustomization.yaml': { resources: ['invoices', 'reports', `${ALL}/rbac`] },
  });
  expect(initContainersIn(built)).toEqual({
    invoices: 'leasehold,migrate',
    reports: 'leasehold,migrate',
  });
  await expectAccepted(built);
});

test('the opt-in component sets no runAsUser, and passes the Pod IP and host IP for detecting hostNetwork', async () => {
  const sidecar = sidecarIn(await buildWith(OPT_IN, [workload('Job', 'invoices', 'true')]));
  expect(sidecar?.securityContext).not.toHaveProperty('runAsUser');
  expect(sidecar?.env?.map(({ name }) => name)).toEqual(
    expect.arrayContaining(['LEASEHOLD_POD_UID', 'LEASEHOLD_POD_IP', 'LEASEHOLD_HOST_IP']),
  );
});

test('deploy/sidecar includes its RBAC objects, sets a non-root runAsUser, and does not pass the host IP', async () => {
  const built = await buildWith(ALL, [workload('DaemonSet', 'invoices')]);
  expect(built.map(({ kind }) => kind)).toEqual(['Role', 'RoleBinding', 'DaemonSet']);
  const sidecar = sidecarIn(built);
  expect(sidecar?.securityContext?.runAsUser).toBe(65532);
  expect(sidecar?.env?.map(({ name }) => name)).not.toContain('LEASEHOLD_HOST_IP');
});

test('the Kustomization of docs/guides/sidecar.md is accepted by the API server', async () => {
  const kustomization =
    manifestsIn('docs/guides/sidecar.md').find((one) => 'components' in one) ?? {};
  const built = await build({
    'kustomization.yaml': kustomization,
    'deployment.yaml': workload('Deployment', 'invoices', 'true'),
  });
  expect(built.map(({ kind }) => kind)).toEqual(['Role', 'RoleBinding', 'Deployment']);
  expect(sidecarIn(built)?.image).toBe(`registry.example.com/leasehold:${VERSION}`);
  await expectAccepted(built);
});
