import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { useDirectory } from '../../support/directory.ts';
import { Program, eventually } from '../../../harness/process/program.ts';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { useTools } from './fixture.ts';
import { chart, root } from '../../../harness/helm/helm.ts';
import { TESTED_COMMITS } from '../../../harness/util/releases.ts';
import { ChartCluster } from './installed.ts';

const run = promisify(execFile);

const directory = useDirectory();
let site: ChartCluster;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  return () => site[Symbol.asyncDispose]();
});

test.each(tested('ecec1ab3', '22013ae2'))(
  'an upgrade from the chart at commit %s never removes a permission, even briefly',
  async (commit) => {
    const release = `leasehold-${commit}`;
    const [home, billing] = [`home-${commit}`, `billing-${commit}`];
    await site.cluster.createNamespace(home);
    await site.cluster.createNamespace(billing);
    const application = `rbac.applications[0].namespace=${billing},rbac.applications[0].serviceAccounts={worker}`;
    const install = ['install', release, await chartOf(commit), '-n', home, '--set', application];
    await site.helm(...install);
    // Create the RoleBinding by hand, as the documentation of the old chart told users to do.
    const bind = ['create', 'rolebinding', 'cron', `--clusterrole=${release}-application`];
    await site.kubectl(...bind, `--serviceaccount=${billing}:cron`, '-n', billing);

    const watched = await Promise.all(
      ['clusterroles', 'clusterrolebindings', 'priorityclasses'].map(async (kind) => {
        const words = ['get', kind, '--watch', '--output-watch-events', '--no-headers'];
        const environment = { KUBECONFIG: site.cluster.kubeconfigPath };
        const program = Program.spawn(await findKubectl(), words, environment);
        await program.printed(new RegExp(`ADDED +${release}-operator `));
        return program;
      }),
    );
    await site.helm('upgrade', release, chart, '-n', home, '--reset-then-reuse-values');
    for (const program of watched) {
      const events = await eventually('the end of the old name', () => {
        const found = eventsOf(program.output, release);
        return found.includes(`DELETED ${release}-operator`) ? found : undefined;
      });
      const deleted = events.filter((event) => event.startsWith('DELETED'));
      expect(deleted).toEqual([`DELETED ${release}-operator`]);
      expect(events.indexOf(`ADDED ${release}-operator.${home}`)).toBeGreaterThan(0);
      expect(events.at(-1)).toBe(deleted[0]);
    }
    await Promise.all(watched.map((program) => program.end()));
    for (const account of [`${billing}:worker`, `${billing}:cron`, `${home}:${release}-operator`]) {
      const can = ['auth', 'can-i', 'update', 'leases.coordination.k8s.io', '-n', billing];
      expect(await site.kubectl(...can, `--as=system:serviceaccount:${account}`)).toBe('yes\n');
    }
    await site.helm('uninstall', release, '-n', home);
  },
);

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

test.each(
  tested(
    '0a7593e4',
    '8df0b695',
    'ae1e30f1',
    '351b9b4e',
    'c2038838',
    'ac67dd7e',
    '7759c54e',
    'f0de2015',
    'c7ad11a9',
  ),
)(
  'an upgrade from commit %s, and its rollback, keep Pod locks on, and only the upgrade limits the operator',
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
      expect(live.includes('operator-leases'), command).toBe(command === 'upgrade');
    }
    await site.helm('uninstall', 'locking', '-n', home);
  },
);

/** Returns those of the commits that `LEASEHOLD_RELEASES` selects. */
function tested(...commits: readonly string[]): string[] {
  return commits.filter((commit) => TESTED_COMMITS.some((release) => release.startsWith(commit)));
}

/**
 * Parses the output of `kubectl get --watch`. Returns the events for objects of the Helm release, such as `ADDED NAME`.
 */
function eventsOf(output: string, release: string): string[] {
  const found = output.matchAll(/^(\w+) +(\S+)/gm);
  return [...found].flatMap(([, event = '', name = '']) =>
    name.startsWith(release) && event !== 'MODIFIED' ? [`${event} ${name}`] : [],
  );
}

/** Extracts the chart of a commit into its own directory. */
async function chartOf(commit: string): Promise<string> {
  const archive = directory(`${commit}.tar`);
  await run('git', ['archive', `--prefix=${commit}/`, '--output', archive, commit, chart], {
    cwd: root,
  });
  await run('tar', ['-xf', archive, '-C', directory()]);
  return directory(`${commit}/${chart}`);
}
