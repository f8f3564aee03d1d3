import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { electionRules, kubeconfigFile } from '../../../../harness/cluster/application.ts';
import { client, readLease } from '../../../../harness/cluster/helpers.ts';
import { startCluster, type Cluster } from '../../../../harness/cluster/server.ts';
import { eventually, Program } from '../../../../harness/process/program.ts';
import { untilAborted } from '../../../../src/index.ts';

const ELECTION = 'controller';
/** Longer than the timeout of a test, so a candidate leads only after a release. */
const FOREVER = '1h';
const SHORT = '10s';

let cluster: Cluster;
let namespace: string;
let kubeconfig: string;

beforeAll(async () => {
  cluster = await startCluster();
  kubeconfig = await kubeconfigFile(
    cluster,
    'candidate',
    await cluster.clientCertificate('candidate'),
  );
});
afterAll(() => cluster.stop());

beforeEach(async () => {
  namespace = await cluster.createNamespace();
  await cluster.grant(namespace, { kind: 'User', name: 'candidate' }, electionRules());
});

async function candidate(ttl: string) {
  const own = await client(cluster, namespace, { kubeconfig, checkPermissions: false });
  const election = own.leasehold.election(ELECTION, { ttl });
  const running = election.run(({ signal }) => untilAborted(signal));
  onTestFinished(async () => {
    await own.leasehold.close();
    await running;
  });
  return { ...own, election };
}

async function nextRenewal(): Promise<void> {
  const renewTime = async () => (await readLease(cluster, namespace, ELECTION))?.spec?.renewTime;
  const last = await renewTime();
  await eventually('a renewal', async () => (await renewTime()) !== last);
}

async function leaderAndStandby(ttl: string) {
  const leader = await candidate(ttl);
  await leader.event('leading');
  const standby = await candidate(ttl);
  await nextRenewal();
  return { leader, standby };
}

async function outageUntil(end: Promise<unknown>): Promise<void> {
  await cluster.apiServers[0].end();
  await end;
  await cluster.apiServers[0].start();
}

describe('with the documented Role of an election', () => {
  test('a leader publishes a value and hands over, and no request is denied', async () => {
    const { leader, standby } = await leaderAndStandby(FOREVER);
    await leader.election.leadership?.publish('ready');
    for await (const seen of standby.election.observe()) if (seen?.value === 'ready') break;
    await leader.election.transfer(standby.election.identity);
    await standby.event('leading');
    await standby.leasehold.close();
    await eventually('the second term', () => leader.election.leadership);
    expect(
      [...leader.events, ...standby.events].filter(({ type }) => type === 'api-trouble'),
    ).toEqual([]);
  });

  test('a standby takes over after a crash', async () => {
    const flags = ['-n', namespace, '--kubeconfig', kubeconfig, '--ttl', SHORT];
    const leader = Program.start(['elect', ELECTION, ...flags, '--http', '127.0.0.1:0'], {});
    await nextRenewal();
    const standby = await candidate(SHORT);
    await nextRenewal();
    expect(standby.election.leadership).toBeUndefined();
    await leader.killAll();
    await standby.event('leading');
  });

  test('a leader keeps its term through a short outage, and hands over afterwards', async () => {
    const { leader, standby } = await leaderAndStandby(FOREVER);
    const term = leader.election.leadership;
    await outageUntil(standby.event('api-trouble'));
    await nextRenewal();
    expect(term?.signal.aborted).toBe(false);
    await leader.leasehold.close();
    await standby.event('leading');
  });

  test('both candidates can lead after an outage that has ended the term', async () => {
    const { leader, standby } = await leaderAndStandby(SHORT);
    await outageUntil(leader.event('leadership-lost'));
    for (const term of ['first', 'second']) {
      const next = await eventually(`the ${term} leader`, () =>
        [leader, standby].find(({ election }) => election.leadership),
      );
      await next.leasehold.close();
    }
  });
});
