import { hostname } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import {
  startElector,
  type Elector,
  type ElectorProgram,
} from '../../../harness/cluster/elector.ts';
import { client } from '../../../harness/cluster/helpers.ts';
import { findControllerRuntime, findJavaElector } from '../../../harness/cluster/other-electors.ts';
import { eventually } from '../../../harness/process/program.ts';
import { reportEnd } from '../../integration/support/kubelet.ts';
import { startSyncedOperator } from '../../integration/support/synced-operator.ts';
import { installed, needs } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();
const ELECTION = 'controller';
/** Longer than the timeout of a test, so a candidate leads only if it understands the release. */
const FOREVER_MS = 3_600_000;
const BUILD_TIMEOUT_MS = 1_200_000;

function candidate(program: ElectorProgram, identity: string): Promise<Elector> {
  const { cluster, namespace } = fixture();
  const options = {
    kubeconfigPath: cluster.kubeconfigPath,
    namespace,
    name: ELECTION,
    identity,
    leaseDurationMilliseconds: FOREVER_MS,
    renewDeadlineMilliseconds: FOREVER_MS / 2,
    retryPeriodMilliseconds: 1_000,
  };
  return startElector(options, program);
}

/** Starts the operator, and a leader in this Pod. Returns a function that kills the leader, and awaits the release. */
async function leaderIn(pod: string, program: ElectorProgram): Promise<() => Promise<void>> {
  const { cluster, namespace, environment } = fixture();
  await cluster.expect('PATCH', `/api/v1/namespaces/${namespace}`, {
    metadata: { labels: { 'leasehold.dev/reclaim': 'enabled' } },
  });
  await cluster.createPod(namespace, pod, 'controller');
  const { program: operator } = await startSyncedOperator(namespace, environment);
  const leader = await candidate(program, pod);
  onTestFinished(() => leader.kill());
  await leader.waitFor('started-leading');
  // The operator distrusts a renewal that took seconds to arrive, as the first request of a JVM can.
  const renewTime = async () =>
    Date.parse((await fixture().mustLease(ELECTION)).spec?.renewTime ?? '');
  const first = await renewTime();
  await eventually('a renewal', async () => (await renewTime()) > first);
  return async () => {
    await leader.kill();
    // The kubelet reports whole seconds, and the end must be later than the last renewal.
    const killedAt = Date.now();
    await eventually('the next second', () => Date.now() >= killedAt + 1_000);
    await reportEnd(cluster, namespace, pod);
    await operator.printed(/"event":"released"/);
    await operator.end();
  };
}

async function expectToLead(next: Elector, leaseTransitions: number): Promise<void> {
  await next.waitFor('started-leading');
  expect((await fixture().mustLease(ELECTION)).spec).toMatchObject({ leaseTransitions });
}

/** Lets leasehold take the free Lease, and hand it over to a candidate of this program. */
async function expectHandover(program: ElectorProgram, leaseTransitions: number): Promise<void> {
  const { cluster, namespace } = fixture();
  await using leasehold = (await client(cluster, namespace)).leasehold;
  await leasehold.election(ELECTION, { ttl: FOREVER_MS }).acquire();
  await using next = await candidate(program, 'next');
  await leasehold.close();
  await expectToLead(next, leaseTransitions);
}

needs(installed('mvn', 'maven'), installed('javac', 'openjdk-25-jdk-headless')).describe(
  'the official Java client',
  () => {
    test("leads as a standby after the operator's release", async () => {
      const java = await findJavaElector();
      const crash = await leaderIn('first', java);
      await using standby = await candidate(java, 'standby');
      await standby.waitFor('new-leader');
      await crash();
      await expectToLead(standby, 1);
    });

    test("leads in a restarted container after the operator's release", async () => {
      const java = await findJavaElector();
      const crash = await leaderIn('first', java);
      await crash();
      await using restarted = await candidate(java, 'first');
      await expectToLead(restarted, 1);
    });

    test('leads again after the release by a leader of leasehold', async () => {
      const java = await findJavaElector();
      const crash = await leaderIn('first', java);
      await crash();
      await expectHandover(java, 2);
    });
  },
);

test(
  "controller-runtime leads after the operator's release",
  { timeout: BUILD_TIMEOUT_MS },
  async () => {
    const manager = await findControllerRuntime();
    const crash = await leaderIn(hostname(), manager);
    await using standby = await candidate(manager, '');
    await crash();
    await expectToLead(standby, 1);
  },
);

test(
  'controller-runtime leads after the release by a leader of leasehold',
  { timeout: BUILD_TIMEOUT_MS },
  async () => {
    await expectHandover(await findControllerRuntime(), 1);
  },
);
