import { cp, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { useTools } from './fixture.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { chart, root, template } from '../../../harness/helm/helm.ts';

const parent = useDirectory();

useTools();

beforeAll(async () => {
  await cp(join(root, chart), parent('charts/leasehold'), { recursive: true });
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
});

test('another chart can use the leasehold chart as an optional dependency', async () => {
  expect(await namesOf()).toContain('shop-leasehold-operator');
  expect(await namesOf('--set', 'leasehold.enabled=false')).toEqual([]);
});

test("another chart can add the sidecar to its Pods with the guide's templates", async () => {
  const [, spec = ''] =
    /```text\n(initContainers:[^]*?)```/.exec(readPage('docs/guides/sidecar.md')) ?? [];
  await mkdir(parent('templates'));
  await writeFile(
    parent('templates/pod.yaml'),
    `{{- if .Values.pod }}\nkind: Pod\n${spec}{{- end }}`,
  );
  const values = 'pod=true,leasehold.operator.enabled=false,leasehold.image.tag=1.2.3';
  const objects = await template('shop', parent(), ['--set', values, '--skip-tests']);
  expect(objects.find(({ kind }) => kind === 'Pod')).toMatchObject({
    initContainers: [{ name: 'leasehold', image: 'leasehold:1.2.3', restartPolicy: 'Always' }],
    containers: [{ env: [{ name: 'LEASEHOLD_POD_UID' }, { name: 'LEASEHOLD_URL' }] }],
  });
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

async function namesOf(...options: readonly string[]): Promise<string[]> {
  return (await template('shop', parent(), options)).map(({ metadata }) => metadata.name);
}
