import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { chart } from '../../harness/helm/helm.ts';
import { eventually } from '../../harness/process/program.ts';
import { findRelease, RELEASE_DIRECTORY } from '../../harness/util/released-build.ts';
import { helm, leadingOperator, ownValues, revocations } from '../../harness/pods/operator.ts';
import type { Line } from '../../harness/pods/pod-logs.ts';
import { LONG_TTL, expectNoTtl } from './succession.ts';
import { useWorld } from './use-world.ts';

const account = 'worker';
/** The default TTL of the test application. */
const TTL_MS = 15_000;
let release: string;

const world = useWorld();

// The first run builds the last release, which can take longer than a test may.
beforeAll(findRelease, 900_000);

beforeEach(() => {
  release = `e2e-${world().namespace.slice(-8)}`;
});

afterEach(async () => {
  await helm(world(), 'uninstall', release, '--ignore-not-found', '--wait');
  // The chart keeps its ClusterRoles after an uninstall. Deleting the namespace does not remove ClusterRoles either, so
  // delete them here.
  const roles = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
  await world().client.expect('DELETE', `${roles}?${ofRelease()}`);
});

/** Checks that the lock is still valid after more than one TTL, which proves that the session was renewed. */
async function expectStillHeld(kept: Line): Promise<void> {
  const podLines = (): Line[] => world().logs.lines.filter(({ pod }) => pod === kept.pod);
  const from = Math.max(...podLines().map(({ at }) => at));
  await world().logs.until(
    'a lock that is still valid',
    ({ pod, event, at }) => pod === kept.pod && event === 'still' && at > from + TTL_MS,
  );
  expect(podLines().filter(({ event, valid }) => event === 'held' || valid === false)).toEqual([]);
  expect(podLines().filter(({ event }) => event === 'holds')).toEqual([kept]);
}

/** Runs a Pod whose Lease permissions come from the chart. */
function runByTheChart(name: string, environment: Readonly<Record<string, string>>): Promise<void> {
  const spec = { ...world().podOf('hold', environment), serviceAccountName: account };
  return world().create('/api/v1', 'pods', { metadata: { name }, spec });
}

function ofRelease(): string {
  return `labelSelector=app.kubernetes.io%2Finstance%3D${release}`;
}

/** Lists the kind and name of all objects of the Helm release, both namespaced and cluster-scoped. */
async function installed(): Promise<string[]> {
  const rbac = '/apis/rbac.authorization.k8s.io/v1';
  const collections = [
    world().path('/api/v1', 'pods'),
    world().path('/api/v1', 'services'),
    world().path('/api/v1', 'serviceaccounts'),
    world().path('/apis/apps/v1', 'deployments'),
    world().path('/apis/coordination.k8s.io/v1', 'leases'),
    world().path(rbac, 'roles'),
    world().path(rbac, 'rolebindings'),
    `${rbac}/clusterroles`,
    `${rbac}/clusterrolebindings`,
    '/apis/scheduling.k8s.io/v1/priorityclasses',
  ];
  const found = await Promise.all(
    collections.map(async (path) => {
      const { items } = await world().client.expect<{ items: { metadata: { name: string } }[] }>(
        'GET',
        `${path}?${ofRelease()}`,
      );
      return items.map(({ metadata }) => `${path.replace(/.*\//, '')} ${metadata.name}`);
    }),
  );
  return found.flat();
}

test("a crashed Pod's lock is handed over after helm install, and locks keep working after helm uninstall", async () => {
  const { namespace } = world();
  await world().create('/api/v1', 'serviceaccounts', { metadata: { name: account } });
  const startedAt = Date.now();
  const notes = await helm(
    world(),
    ...['install', release, chart, ...ownValues(world()), '--wait', '--timeout', '150s'],
    ...['--set', `rbac.applications[0].namespace=${namespace}`],
    ...['--set', `rbac.applications[0].serviceAccounts={${account}}`],
    ...['--set', 'lockServers[0].name=orders,lockServers[0].replicas=2'],
  );
  expect(notes).toMatch(/leasehold .* is installed in namespace/);

  for (const name of ['first', 'second']) await runByTheChart(name, LONG_TTL);
  const [holder] = await world().logs.untilLogged('holds');
  process.stdout.write(`from helm install to a lock in a Pod: ${holder.at - startedAt} ms\n`);

  await world().logs.untilLogged('waiting');
  await leadingOperator(world());
  await world().killContainer(holder.pod);
  const [, next] = await world().logs.untilLogged('holds', 2);
  expect(next?.pod).not.toBe(holder.pod);
  expectNoTtl(world());
  expect(await revocations(world(), 1)).toHaveLength(1);

  const tested = await helm(world(), 'test', release, '--logs', '--timeout', '150s');
  expect(tested).toMatch(/Phase:\s+Succeeded[^]*\nv\d+\./);
  expect(tested).toMatch(/\nlocked \d+/);
  for (const name of ['test', 'test-orders'])
    await world().deletePod(`${release}-leasehold-${name}`);
  // Start a Pod that depends on the RBAC objects of the Helm release. The Pod uses the short default TTL. If the
  // uninstall removed its permission to renew, the Pod would soon lose its lock.
  await runByTheChart('third', { LOCK: 'kept' });
  const [holding] = await world().logs.until('its lock', ({ pod, event }) => {
    return pod === 'third' && event === 'holds';
  });
  await helm(world(), 'uninstall', release, '--wait', '--timeout', '150s');
  const kept = ['application', 'viewer', 'repair'].map(
    (role) => `clusterroles ${release}-leasehold-${role}`,
  );
  const expected = [...kept, `rolebindings ${release}-leasehold-application`].sort();
  await eventually('only the RBAC objects for applications to remain', async () => {
    const left = (await installed()).sort();
    return left.join() === expected.join();
  });
  await expectStillHeld(holding);
});

test('an upgrade from the chart of the last release keeps every lock, and keeps Pod locks on', async () => {
  const before = join(RELEASE_DIRECTORY, 'charts/leasehold');
  await world().create('/api/v1', 'serviceaccounts', { metadata: { name: account } });
  await helm(
    world(),
    ...['install', release, before, ...ownValues(world()), '--wait', '--timeout', '150s'],
    ...['--set', `rbac.applications[0].namespace=${world().namespace}`],
    ...['--set', `rbac.applications[0].serviceAccounts={${account}}`],
  );
  await runByTheChart('by-the-chart', { LOCK: 'a' });
  await world().runPod('by-itself', 'hold', { LOCK: 'b' });
  const kept = await world().logs.untilLogged('holds', 2);
  const notes = await helm(
    world(),
    ...['upgrade', release, chart, '--reset-then-reuse-values', '--wait', '--timeout', '150s'],
    ...['--set', 'operator.podLabels.upgraded=yes'],
  );
  expect(notes).toMatch(/limitWrites is on.*Pod locks are on/s);
  await eventually('a leader of the new Pods', async () => {
    const leader = (await world().lease('leasehold-operator'))?.spec?.holderIdentity ?? '';
    return (await world().podsOf('upgraded=yes')).find((name) => leader.startsWith(name));
  });
  for (const line of kept) await expectStillHeld(line);
});
