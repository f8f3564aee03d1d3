import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { useTools } from './fixture.ts';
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

async function namesOf(...options: readonly string[]): Promise<string[]> {
  return (await template('shop', parent(), options)).map(({ metadata }) => metadata.name);
}
