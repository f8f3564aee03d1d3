import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { useTools } from './fixture.ts';
import { chart, root } from '../../../harness/helm/helm.ts';
import { RELEASE } from '../../../harness/util/releases.ts';
import { ChartCluster } from './installed.ts';

const run = promisify(execFile);

const directory = useDirectory();
let site: ChartCluster;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  return () => site[Symbol.asyncDispose]();
});

test('--reuse-values from a release without Pod locks leaves them off, and one value turns them on with their policies', async () => {
  const home = await site.cluster.createNamespace();
  await site.helm('install', 'reused', await chartOf('b5bcb804'), '-n', home);
  const upgraded = async (...options: readonly string[]): Promise<string> => {
    await site.helm('upgrade', 'reused', chart, '-n', home, '--reuse-values', ...options);
    return site.helm('get', 'manifest', 'reused', '-n', home);
  };
  expect(await upgraded()).not.toMatch(/pod-lock|AdmissionPolicy|subjectaccessreviews/);
  const enabled = await upgraded('--set', 'operator.podLocks=true');
  for (const text of ['--pod-locks', 'pod-lock-gate', 'pod-lock-request', 'is-operator']) {
    expect(enabled).toContain(text);
  }
  await site.helm('uninstall', 'reused', '-n', home);
});

test.each([RELEASE.commit])(
  'an upgrade from commit %s, and its rollback, keep Pod locks on',
  async (commit) => {
    const home = await site.cluster.createNamespace();
    const released = await chartOf(commit);
    for (const [command, ...words] of [
      ['install', released, '--set', 'operator.podLocks=true'],
      ['upgrade', chart, '--reuse-values'],
      ['rollback'],
    ] as const) {
      await site.helm(command, 'locking', ...words, '-n', home);
      const kinds = 'deployments,validatingadmissionpolicybindings';
      const selector = 'app.kubernetes.io/instance=locking';
      const live = await site.kubectl('get', kinds, '-n', home, '-l', selector, '-o', 'yaml');
      for (const text of ['--pod-locks', 'pod-lock-request']) expect(live, command).toContain(text);
    }
    await site.helm('uninstall', 'locking', '-n', home);
  },
);

/** Extracts the chart of a commit into its own directory. */
async function chartOf(commit: string): Promise<string> {
  const archive = directory(`${commit}.tar`);
  await run('git', ['archive', `--prefix=${commit}/`, '--output', archive, commit, chart], {
    cwd: root,
  });
  await run('tar', ['-xf', archive, '-C', directory()]);
  return directory(`${commit}/${chart}`);
}
