import { join } from 'node:path';
import { expect, test } from 'vitest';
import { chart } from '../../../harness/helm/helm.ts';
import { useTools } from './fixture.ts';
import { ChartCluster } from './installed.ts';

useTools();

test('a release with the stored values of the first chart upgrades, and keeps its roles and bindings', async () => {
  await using site = await ChartCluster.open();
  const [home, billing] = [
    await site.cluster.createNamespace(),
    await site.cluster.createNamespace(),
  ];
  const application = `rbac.applications[0].namespace=${billing},rbac.applications[0].serviceAccounts={worker}`;
  const first = join(import.meta.dirname, 'first-values');
  await site.helm('install', 'leasehold', first, '-n', home, '--set', application);

  for (const flags of [[], ['--set', 'operator.podLocks=true']]) {
    await site.helm('upgrade', 'leasehold', chart, '-n', home, '--reuse-values', ...flags);
    const args = await site.operatorArgs(home, 'leasehold-operator');
    expect(args.includes('--pod-locks')).toBe(flags.length > 0);
    for (const account of [`${billing}:worker`, `${home}:leasehold-operator`]) {
      const can = ['auth', 'can-i', 'update', 'leases.coordination.k8s.io', '-n', billing];
      expect(await site.kubectl(...can, `--as=system:serviceaccount:${account}`)).toBe('yes\n');
    }
  }
});
