import { execFile } from 'node:child_process';
import { readFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { loadAll } from 'js-yaml';
import { describe, expect, test } from 'vitest';
import { GENERATED_DIRECTORIES, generatedFiles } from '../../../scripts/chart/generated.ts';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { useTools } from './fixture.ts';
import { render, runHelm } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';
import { byName, type Manifest } from '../../../harness/helm/manifests.ts';

useTools();

describe('the files generated from the chart', () => {
  test('are up to date (if not, run `npm run chart`)', async () => {
    const files = await generatedFiles(ROOT, runHelm);
    for (const [path, text] of files) {
      expect(await readFile(join(ROOT, path), 'utf8').catch(() => ''), path).toBe(text);
    }
    for (const directory of GENERATED_DIRECTORIES) {
      const entries = await readdir(join(ROOT, directory), { withFileTypes: true });
      for (const entry of entries.filter((each) => each.isFile())) {
        expect([...files.keys()]).toContain(`${directory}/${entry.name}`);
      }
    }
  });

  test('in deploy/ contain the same objects as the rendered chart, plus a Namespace', async () => {
    const { stdout } = await promisify(execFile)(await findKubectl(), ['kustomize', 'deploy'], {
      cwd: ROOT,
      maxBuffer: 1 << 24,
    });
    const built = byName(loadAll(stdout) as Manifest[]);
    const options = ['--kube-version', '1.33.0', '--set', 'test=false,rbac.keep=false'];
    const rendered = byName((await render(...options)).map(withoutHelm));
    expect(built.filter(({ kind }) => kind !== 'Namespace')).toEqual(rendered);
    expect(built.filter(({ kind }) => kind === 'Namespace')).toHaveLength(1);
  });
});

function withoutHelm(manifest: Manifest): Manifest {
  const {
    'helm.sh/chart': _chart,
    'app.kubernetes.io/managed-by': _by,
    ...labels
  } = manifest.metadata.labels ?? {};
  return { ...manifest, metadata: { ...manifest.metadata, labels } };
}
