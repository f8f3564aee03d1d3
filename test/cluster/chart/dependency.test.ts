import { cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { useTools } from './fixture.ts';
import { leasehold } from './installed.ts';
import { namespaceForPods } from './pod-locks/pods.ts';
import { sharedCluster } from '../../../harness/cluster/shared.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { chart, runHelm, template } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';
import type { Manifest } from '../../../harness/helm/manifests.ts';
import type { Finding } from '../../../src/admin/commands/doctor/finding.ts';

const GUIDE = 'docs/guides/sidecar.md';

const parent = useDirectory();

useTools();

beforeAll(async () => {
  await cp(join(ROOT, chart), parent('charts/leasehold'), { recursive: true });
  await writeFile(
    parent('Chart.yaml'),
    `apiVersion: v2
name: shop
version: 1.0.0
dependencies:
  - { name: leasehold, version: '*', condition: leasehold.enabled }
`,
  );
  await writeFile(
    parent('values.yaml'),
    'global: { region: north }\nleasehold: { enabled: true }\n',
  );
  const [, spec = ''] = /```text\n(initContainers:[^]*?)```/.exec(readPage(GUIDE)) ?? [];
  await mkdir(parent('templates'));
  await writeFile(
    parent('templates/pod.yaml'),
    `{{- if .Values.pod }}
apiVersion: v1
kind: Pod
metadata: { name: invoices, labels: { leasehold.dev/sidecar: 'true' } }
spec:
${`${spec}    image: invoices`.replaceAll(/^/gm, '  ').replaceAll(/(?<=nindent )\d+/g, (indent) => String(Number(indent) + 2))}
{{- end }}`,
  );
});

test('another chart can use the leasehold chart as an optional dependency', async () => {
  expect(await namesOf()).toContain('shop-leasehold-operator');
  expect(await namesOf('--set', 'leasehold.enabled=false')).toEqual([]);
});

test("another chart can add the sidecar to its Pods with the guide's templates", async () => {
  const values = `${recipeValues()},leasehold.image.tag=1.2.3`;
  const spec = {
    initContainers: [{ name: 'leasehold', image: 'leasehold:1.2.3', restartPolicy: 'Always' }],
    containers: [{ env: [{ name: 'LEASEHOLD_POD_UID' }, { name: 'LEASEHOLD_URL' }] }],
  };
  expect(await template('shop', parent(), ['--set', values])).toMatchObject([{ spec }]);
});

test("the admin of a namespace can install the guide's recipe, which doctor advises for a Pod without its sidecar", async () => {
  const cluster = await sharedCluster();
  const namespace = await namespaceForPods(cluster);
  onTestFinished(() => cluster.deleteNamespace(namespace));
  // The test cluster has no aggregation controller, so the ClusterRole `admin` has no rules.
  for (const part of ['admin', 'edit', 'view']) {
    const path = `/apis/rbac.authorization.k8s.io/v1/clusterroles/system:aggregate-to-${part}`;
    const { rules = [] } = await cluster.expect<Manifest>('GET', path);
    await cluster.grant(namespace, { kind: 'User', name: 'team-admin' }, rules);
  }
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  await cluster.expect('POST', pods, {
    metadata: { name: 'before', labels: { 'leasehold.dev/sidecar': 'true' } },
    spec: { containers: [{ name: 'invoices', image: 'invoices' }] },
  });
  const install = (values: string): Promise<string> =>
    runHelm(
      ['install', 'shop', parent(), '-n', namespace, '--kube-as-user=team-admin', '--set', values],
      { KUBECONFIG: cluster.kubeconfigPath },
    );
  await expect(install(`${recipeValues()},leasehold.rbac.roles=true`)).rejects.toThrow('forbidden');
  await install(recipeValues());
  await cluster.expect('GET', `${pods}/invoices`);

  const { output } = await leasehold(cluster.kubeconfigPath, 'doctor', '-n', namespace, '-o=json');
  const { findings } = JSON.parse(output) as { findings: Finding[] };
  expect(findings.filter(({ check }) => check === 'sidecar')).toMatchObject([
    { data: { pod: 'before' }, remedy: expect.stringContaining('#add-it-to-a-pod') as string },
  ]);
});

test("a parent chart sets the registry with the README's values, and not with global.imageRegistry", async () => {
  const [, values = ''] =
    /```yaml\n(leasehold:[^]*?)```/.exec(readPage(`${chart}/README.md`)) ?? [];
  const options = ['--set', 'global.imageRegistry=global.example.com', '-f', '-'];
  const rendered = async (input: string): Promise<string> =>
    JSON.stringify(await template('shop', parent(), options, input));
  expect(await rendered('')).toContain('"image":"leasehold:');
  expect(await rendered(values)).toContain('"image":"mirror.example.com/leasehold:');
});

/** The values that the guide names for the subchart. */
function recipeValues(): string {
  const [paragraph = ''] = /^Without injection, make the chart.*/m.exec(readPage(GUIDE)) ?? [];
  const values = paragraph.match(/[\w.]+=\w+/g) ?? [];
  return ['pod=true', ...values.map((value) => `leasehold.${value}`)].join();
}

async function namesOf(...options: readonly string[]): Promise<string[]> {
  return (await template('shop', parent(), options)).map(({ metadata }) => metadata.name);
}
