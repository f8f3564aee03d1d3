import { expect, test } from 'vitest';
import { Program, eventually } from '../../harness/process/program.ts';
import { installOperator } from '../../harness/pods/operator.ts';
import { SERVERS, beginOrders, longestWait, serverPods } from '../../harness/pods/orders.ts';
import { rollOut } from '../../harness/pods/rollout.ts';
import type { Line } from '../../harness/pods/pod-logs.ts';
import { expectDisjoint } from './succession.ts';
import { useWorld } from './use-world.ts';

/**
 * A lock server TTL above the default, because on a busy machine the API server may not respond for several seconds.
 */
const LONG_SERVER_TTL = 'lockServers[0].ttl=15s';

const world = useWorld();

/**
 * Replaces all Pods of a Deployment while the application is acquiring locks. Prints the throughput and the longest
 * wait during the rollout.
 */
async function replace(deployment: string): Promise<void> {
  const from = Date.now();
  await rollOut(world(), deployment);
  // Wait for the statistics of the last second of the rollout.
  const until = Date.now();
  await world().logs.until(
    'the lock statistics',
    ({ event, at }) => event === 'locked' && at > until,
    3,
  );
  const reports = world()
    .logs.events('locked')
    .filter(({ at }) => at > from);
  const sum = (of: (line: Line) => number | undefined): number =>
    reports.reduce((all, line) => all + (of(line) ?? 0), 0);
  const slowest = Math.max(...reports.map(({ slowestMs = 0 }) => slowestMs));
  const seconds = (until - from) / 1_000;
  process.stdout.write(
    `${deployment} was replaced in ${seconds.toFixed(0)} s, at ${Math.round(sum(({ requests }) => requests) / seconds)} locks a second: the longest wait for a free lock took ${slowest.toFixed(0)} ms\n`,
  );
}

/** Checks that no Pod has lost a lock, and that two Pods never held the contended lock at the same time. */
function expectSafe(): void {
  const { logs } = world();
  // Check only application Pods. The operator's events about a dead server are expected.
  const failures = logs.lines.filter(
    ({ pod, event }) => pod.startsWith('app-') && /^(failed|lost|expired)$/.test(event),
  );
  expect(failures.map(({ text }) => text)).toEqual([]);
  const holds = logs.events('locked').flatMap((line) => line.holds ?? []);
  holds.sort(([a], [b]) => (BigInt(a) < BigInt(b) ? -1 : 1));
  expect(holds.length).toBeGreaterThan(10);
  expectDisjoint(holds);
}

test('no lock is lost or held twice during rolling updates of the lock servers and the application', async () => {
  await beginOrders(world(), LONG_SERVER_TTL);
  await replace(SERVERS);
  await replace('app');
  expectSafe();
});

test('no lock is lost or held twice when a lock server is killed or force-deleted', async () => {
  await beginOrders(world(), LONG_SERVER_TTL);
  const [first = '', second = ''] = await serverPods(world());
  const killedAt = await world().killSupervised(first);
  const afterKill = await longestWait(world(), killedAt);
  const deletedAt = Date.now();
  await world().deletePodByForce(second);
  // The kubelet gives a force-deleted Pod two seconds to exit.
  await world().logs.untilEnded([second]);
  const afterDeletion = await longestWait(world(), deletedAt);
  process.stdout.write(
    `the longest wait for a free lock took ${afterKill.toFixed(0)} ms after SIGKILL of a server, and ${afterDeletion.toFixed(0)} ms after a deletion by force\n`,
  );
  expectSafe();
  const [crash] = await world().logs.until('a crash', ({ text }) => text.includes('has crashed'));
  expect(crash.pod).toBe(first);
});

test('leasehold ls can query a lock server from outside of the Pod network', async () => {
  await installOperator(world(), '--set', 'lockServers[0].name=orders');
  const args = ['ls', '-n', world().namespace, '--server', 'orders'];
  const environment = { KUBECONFIG: world().surroundings.kubeconfig };
  const { errors } = await eventually('a response', async () => {
    const finished = await Program.start(args, environment).finished;
    return finished.code === 0 ? finished : undefined;
  });
  expect(errors).toContain('nobody holds a lock on lock server orders');
});
