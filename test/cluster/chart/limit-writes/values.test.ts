import { expect, test } from 'vitest';
import { render, renderFile } from '../../../../harness/helm/helm.ts';
import { useTools } from '../fixture.ts';

const [PODS, LEASES] = ['operator', 'operator-leases'];
const JOBS = ['operator-job-deletion', 'operator-jobs'];
const ACCOUNT = 'leasehold-operator';
const ALL = [PODS, ...JOBS, LEASES];
const limitWrites = true;
const NO_LOCKS = { podLocks: false };
const NO_POLICIES = { podLockPolicies: { enabled: false } };

useTools();

function applications(namespace: string, account: string): object {
  return { rbac: { applications: [{ namespace, serviceAccounts: ['worker', account] }] } };
}

function lockServers(namespace: string | undefined, name: string): object {
  return { lockServers: [{ name: 'orders', namespace, serviceAccount: { create: false, name } }] };
}

test.each<[string, readonly string[], object, object?]>([
  ['the defaults', ALL, {}],
  ['no Job locks', [PODS, LEASES], { jobLocks: false }],
  ['no Pod locks', [], NO_LOCKS],
  ['only leader labels', [], { ...NO_LOCKS, leaderLabel: true }],
  ['no policies for Pod locks', [], NO_POLICIES],
  ['limitWrites=false', [PODS, ...JOBS], { limitWrites: false }],
  ['an existing account', [PODS, ...JOBS], { serviceAccount: { create: false } }],
  ['the account default', [PODS, ...JOBS], { serviceAccount: { name: 'default' } }],
  ['another container', [PODS, ...JOBS], { extraContainers: [{ name: 'a', image: 'a' }] }],
  ['an application of that account', [PODS, ...JOBS], {}, applications('leasehold', ACCOUNT)],
  ['an application of another account', ALL, {}, applications('leasehold', 'a')],
  ['an application in another namespace', ALL, {}, applications('a', ACCOUNT)],
  [
    "an application of that account in the operator's own namespace",
    [PODS, ...JOBS],
    {},
    { namespaceOverride: 'a', ...applications('a', ACCOUNT) },
  ],
  ['a lock server of that account', [PODS, ...JOBS], {}, lockServers(undefined, ACCOUNT)],
  ['a lock server in another namespace', ALL, {}, lockServers('a', ACCOUNT)],
  [
    "the use of a lock server's default account",
    [PODS, ...JOBS],
    { serviceAccount: { name: 'leasehold-server-orders' } },
    lockServers(undefined, ''),
  ],
  ['limitWrites and no Pod locks', [LEASES], { limitWrites, ...NO_LOCKS }],
  ['limitWrites and an existing account', ALL, { limitWrites, serviceAccount: { create: false } }],
  [
    'limitWrites and only leader labels',
    [PODS, LEASES],
    { limitWrites, ...NO_LOCKS, leaderLabel: true },
  ],
  [
    'limitWrites and only --leader-label',
    [PODS, LEASES],
    { limitWrites, ...NO_LOCKS, extraArgs: ['--leader-label'] },
  ],
  ['limitWrites and no policies for Pod locks', ALL, { limitWrites, ...NO_POLICIES }],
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

test('limitWrites needs Kubernetes 1.30, also without Pod locks', async () => {
  const limited = ['--set', 'operator.limitWrites=true,operator.podLocks=false', '--kube-version'];
  await expect(render(...limited, '1.29.9')).rejects.toThrow('limitWrites needs Kubernetes 1.30');
  expect(await render(...limited, '1.30.0-eks-1')).not.toEqual([]);
});
