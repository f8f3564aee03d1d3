import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { annotated, labeled, type Lease } from '../../../../src/protocol/lease.ts';
import { NEVER_EXPIRES } from '../../../../src/protocol/record.ts';
import { podOf } from '../../../../harness/cluster/application.ts';
import { client, leasePath, until } from '../../../../harness/cluster/helpers.ts';
import { chart } from '../../../../harness/helm/helm.ts';
import { LONG_TERM } from '../../../../harness/util/durations.ts';
import { useTools } from '../fixture.ts';
import { ChartCluster } from '../installed.ts';
import {
  DISABLED,
  ENABLED,
  asReleased,
  election,
  heartbeat,
  outcomeOf,
  type Labels,
} from './objects.ts';

const ROLE = { 'leasehold.dev/role': 'lock' };
const POLICIES = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies';

let site: ChartCluster;

useTools();

beforeAll(async () => {
  site = await ChartCluster.open();
  return () => site[Symbol.asyncDispose]();
});

afterEach(() => site.denials.accept());

/** Installs a release with the name of its namespace, and returns the credentials of its operator. */
async function install(home: string, ...values: readonly string[]): ReturnType<typeof podOf> {
  const all = [`fullnameOverride=${home}`, ...values].join();
  await site.helm('install', home, chart, '-n', home, '--create-namespace', '--set', all);
  return podOf(site.cluster, home, 'operator-0', `${home}-operator`);
}

/** Stores the Lease in a new namespace with these labels. */
async function stored(lease: Lease, labels: Labels = {}): Promise<Lease> {
  const namespace = { metadata: { generateName: 'team-', labels } };
  const { metadata } = await site.cluster.expect<Lease>('POST', '/api/v1/namespaces', namespace);
  // The API server rejects the Lease until its cache has the namespace.
  const { body } = await until(
    () => site.cluster.request<Lease>('POST', leasePath(metadata.name), lease),
    ({ status }) => status === 201,
  );
  return body;
}

function pathOf({ metadata }: Lease): string {
  return leasePath(metadata.namespace ?? '', metadata.name);
}

describe('by default, the operator', () => {
  let token: string;
  /** Is older than the chart, which rejects its label. */
  let mistyped: Lease;
  const update = (lease: Lease) => outcomeOf(site.cluster, token, ['PUT', pathOf(lease), lease]);
  const remove = (lease: Lease) => outcomeOf(site.cluster, token, ['DELETE', pathOf(lease)]);

  beforeAll(async () => {
    mistyped = await stored(election('a', { labels: { 'leasehold.dev/reclaim': 'true' } }));
    ({ token } = await install('limited'));
    await site.denials.untilEnforced('default', token);
  });

  test.each<[string, Lease, Labels]>([
    ["another library's election", election('a'), {}],
    ['a heartbeat', heartbeat('a'), {}],
    ['a Lease without a spec', { metadata: { name: 'a' } }, {}],
    ['a heartbeat in a namespace that has opted in', heartbeat('a'), ENABLED],
    ['an election that has opted out', election('a', { labels: DISABLED }), ENABLED],
    [
      "leasehold's election in a namespace that has opted out",
      election('a', { podUid: 'a' }),
      DISABLED,
    ],
    ['an election that never expires', election('a', { seconds: NEVER_EXPIRES }), {}],
  ])('cannot release, opt in or delete %s', async (_, given, labels) => {
    await expectUnwritable(await stored(given, labels));
  });

  test('cannot release, opt in or delete an election with an invalid opt-in', async () => {
    await expectUnwritable(mistyped);
  });

  async function expectUnwritable(lease: Lease): Promise<void> {
    const next = asReleased(lease);
    const writes = [
      next,
      labeled(next, ENABLED),
      labeled(next, ROLE),
      annotated(next, { 'leasehold.dev/leader-pod': '{}' }),
      annotated(lease, { 'holder.leasehold.dev/a-1': '' }),
    ];
    for (const write of writes) expect(await update(write)).toBe('policy');
    expect(await remove(lease)).toBe('policy');
  }

  test.each<[string, Lease, Labels]>([
    ['with its own label', election('a', { labels: ENABLED }), DISABLED],
    ['with the label on its namespace', election('a'), ENABLED],
    ['of leasehold', election('a', { podUid: 'a' }), {}],
  ])('can release an election %s, but not take, adopt or delete it', async (_, given, labels) => {
    const lease = await stored(given, labels);
    const next = asReleased(lease);
    expect(await update(next)).toBe('allowed');
    expect(await update({ ...next, spec: { ...next.spec, holderIdentity: null } })).toBe('allowed');
    const writes = [
      { ...next, spec: { ...next.spec, holderIdentity: 'operator' } },
      { ...next, spec: { ...next.spec, leaseDurationSeconds: NEVER_EXPIRES } },
      labeled(next, ROLE),
    ];
    for (const write of writes) expect(await update(write)).toBe('policy');
    expect(await remove(lease)).toBe('policy');
  });

  test('cannot make the opt-in of a namespace last, by copying it to an election', async () => {
    const next = asReleased(await stored(election('a'), ENABLED));
    expect(await update(labeled(next, ENABLED))).toBe('policy');
    expect(await update(annotated(next, { 'leasehold.dev/leader-pod': '{}' }))).toBe('policy');
    expect(await update(labeled(next, { 'example.com/by-webhook': 'a' }))).toBe('allowed');
  });

  test.each(['holder', 'queue'])(
    'can change and delete a lock that has lost its label, and has a %s entry',
    async (kind) => {
      const annotations = { [`${kind}.leasehold.dev/a-1`]: '' };
      const spec = { leaseDurationSeconds: NEVER_EXPIRES };
      const lease = await stored({ metadata: { name: 'a', annotations }, spec });
      expect(await update(labeled(lease, ROLE))).toBe('allowed');
      expect(await remove(lease)).toBe('allowed');
    },
  );
});

test("a policy that fails does not stop a node's heartbeat", async () => {
  const { token } = await install('broken');
  await site.denials.untilEnforced('default', token);
  const lease = await stored(heartbeat('node'));
  const spec = { matchConditions: null, validations: [{ expression: '1 / 0 == 1' }] };
  const policy = `${POLICIES}/broken-operator-leases`;
  await site.cluster.expect('PATCH', policy, { spec });
  const renewal = ['PUT', pathOf(lease), lease] as const;
  await expect.poll(() => outcomeOf(site.cluster, token, renewal)).toBe('allowed');
  await site.denials.accept();
  expect(await outcomeOf(site.cluster, site.cluster.adminToken, renewal)).toBe('allowed');
  await expect(site.denials.check()).rejects.toThrow('broken-operator-leases');
  await site.helm('uninstall', 'broken', '-n', 'broken');
});

test("with operator.namespaces, only the policy protects the other Leases of the operator's namespace", async () => {
  const home = 'kube-system';
  await site.cluster.expect('POST', leasePath(home), election('kube-scheduler'));
  const { token } = await install(home, 'operator.namespaces={default}');
  const patch = (name: string) =>
    outcomeOf(site.cluster, token, ['PATCH', leasePath(home, name), { spec: heartbeat('x').spec }]);
  await expect.poll(() => patch('kube-scheduler')).toBe('policy');
  expect(await patch('leasehold-operator')).toBe('allowed');
  const unlimited = ['--reuse-values', '--set', 'operator.limitWrites=false'];
  await site.helm('upgrade', home, chart, '-n', home, ...unlimited);
  await expect.poll(() => patch('kube-scheduler')).toBe('allowed');
});

test("an application that shares the operator's account is limited only on request, and the denial's value undoes it", async () => {
  const home = 'shared';
  const application = `rbac.applications[0].namespace=${home},rbac.applications[0].serviceAccounts={shared-operator}`;
  const { token, kubeconfig } = await install(home, application);
  const upgrade = (value: string) =>
    site.helm('upgrade', home, chart, '-n', home, '--reuse-values', '--set', value);
  const creation = () => outcomeOf(site.cluster, token, ['POST', leasePath(home), election('a')]);
  const lead = async (name: string): Promise<void> => {
    await using leasehold = (await client(site.cluster, home, { kubeconfig })).leasehold;
    await leasehold.election(name, LONG_TERM).acquire();
  };
  expect(await site.helm('get', 'manifest', home, '-n', home)).not.toContain('operator-leases');
  await expect.poll(creation).toBe('allowed');
  await lead('by-default');

  expect(await upgrade('operator.limitWrites=true')).toContain('Do not share its ServiceAccount');
  await expect.poll(creation).toBe('policy');
  const error = await lead('limited').catch(String);
  expect(error).toContain('give that program its own account');
  expect(error).not.toContain('changes Pods');

  await upgrade(/or set (operator[\w.=]+\w)/.exec(error ?? '')?.[1] ?? '');
  await expect.poll(creation).toBe('allowed');
  await lead('unlimited');
});

test('deploy/ limits its operator', async () => {
  await site.kubectl('apply', '-k', 'deploy');
  const request = ['create', 'token', 'leasehold-operator', '-n', 'leasehold'];
  const token = (await site.kubectl(...request)).trim();
  const lease = await stored(heartbeat('node'));
  const deletion = () => outcomeOf(site.cluster, token, ['DELETE', pathOf(lease)]);
  await expect.poll(deletion).toBe('policy');
});
