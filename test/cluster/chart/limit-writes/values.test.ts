import { expect, test } from 'vitest';
import { render, renderFile } from '../../../../harness/helm/helm.ts';
import { useTools } from '../fixture.ts';

const [PODS, JOBS, LEASES] = ['operator', 'operator-jobs', 'operator-leases'];
const ACCOUNT = 'leasehold-operator';
const podLocks = true;
const limitWrites = true;
const NO_POLICIES = { podLocks, jobLocks: true, podLockPolicies: { enabled: false } };

useTools();

function applications(namespace: string, account: string): object {
  return { rbac: { applications: [{ namespace, serviceAccounts: ['worker', account] }] } };
}

function lockServers(namespace: string | undefined, name: string): object {
  return { lockServers: [{ name: 'orders', namespace, serviceAccount: { create: false, name } }] };
}

test.each<[string, readonly string[], object, object?]>([
  ['the defaults', [], {}],
  ['leader labels', [], { leaderLabel: true }],
  ['Pod locks', [PODS, LEASES], { podLocks }],
  ['Job locks', [PODS, JOBS, LEASES], { podLocks, jobLocks: true }],
  ['Job locks without their policies', [], NO_POLICIES],
  ['limitWrites=false', [PODS], { podLocks, limitWrites: false }],
  ['an existing account', [PODS], { podLocks, serviceAccount: { create: false } }],
  ['the account default', [PODS], { podLocks, serviceAccount: { name: 'default' } }],
  ['another container', [PODS], { podLocks, extraContainers: [{ name: 'a', image: 'a' }] }],
  ['an application of that account', [PODS], { podLocks }, applications('leasehold', ACCOUNT)],
  [
    'an application of another account',
    [PODS, LEASES],
    { podLocks },
    applications('leasehold', 'a'),
  ],
  ['an application in another namespace', [PODS, LEASES], { podLocks }, applications('a', ACCOUNT)],
  [
    "an application of that account in the operator's own namespace",
    [PODS],
    { podLocks },
    { namespaceOverride: 'a', ...applications('a', ACCOUNT) },
  ],
  ['a lock server of that account', [PODS], { podLocks }, lockServers(undefined, ACCOUNT)],
  ['a lock server in another namespace', [PODS, LEASES], { podLocks }, lockServers('a', ACCOUNT)],
  [
    "the use of a lock server's default account",
    [PODS],
    { podLocks, serviceAccount: { name: 'leasehold-server-orders' } },
    lockServers(undefined, ''),
  ],
  ['limitWrites', [LEASES], { limitWrites }],
  [
    'limitWrites and an existing account',
    [LEASES],
    { limitWrites, serviceAccount: { create: false } },
  ],
  ['limitWrites and leader labels', [PODS, LEASES], { limitWrites, leaderLabel: true }],
  [
    'limitWrites and --leader-label',
    [PODS, LEASES],
    { limitWrites, extraArgs: ['--leader-label'] },
  ],
  [
    'limitWrites and Job locks without their policies',
    [PODS, JOBS, LEASES],
    { limitWrites, ...NO_POLICIES },
  ],
  ['limitWrites and no operator', [], { limitWrites, enabled: false }],
])(
  'with %s, the chart limits the operator by the policies %j',
  async (_, names, operator, more) => {
    const policies = (await renderFile(JSON.stringify({ operator, ...more })))
      .filter(({ kind }) => kind === 'ValidatingAdmissionPolicy')
      .map(({ metadata }) => metadata.name.replace('leasehold-', ''));
    expect(policies.filter((name) => name.startsWith('operator')).sort()).toEqual(names);
  },
);

test('limitWrites needs Kubernetes 1.30, and the defaults do not', async () => {
  const limited = ['--set', 'operator.limitWrites=true', '--kube-version'];
  await expect(render(...limited, '1.29.9')).rejects.toThrow('limitWrites needs Kubernetes 1.30');
  expect(await render(...limited, '1.30.0-eks-1')).not.toEqual([]);
  expect(await render('--kube-version', '1.29.9')).not.toEqual([]);
});
