import { expect, test } from 'vitest';
import { Program, eventually } from '../../harness/process/program.ts';
import { installOperator } from '../../harness/pods/operator.ts';
import { SERVERS, beginOrders, longestWait, serverPods } from '../../harness/pods/orders.ts';
import { rollOut } from '../../harness/pods/rollout.ts';
import type { Line } from '../../harness/pods/story.ts';
import { expectApart } from './succession.ts';
import { useWorld } from './use-world.ts';

/** On a machine that is busy with other tests, the API server may not answer for some seconds. */
const PATIENT = 'lockServers[0].ttl=15s';

const world = useWorld();

/** Replaces all Pods of a Deployment, while the application locks, and says how that went. */
async function replace(deployment: string): Promise<void> {
  const from = Date.now();
  await rollOut(world(), deployment);
  // What they did in the last second.
  const until = Date.now();
  await world().story.until(
    'what was locked',
    ({ event, at }) => event === 'locked' && at > until,
    3,
  );
  const told = world()
    .story.told('locked')
    .filter(({ at }) => at > from);
  const sum = (of: (line: Line) => number | undefined): number =>
    told.reduce((all, line) => all + (of(line) ?? 0), 0);
  const slowest = Math.max(...told.map(({ slowestMs = 0 }) => slowestMs));
  const seconds = (until - from) / 1_000;
  process.stdout.write(
    `${deployment} was replaced in ${seconds.toFixed(0)} s, at ${String(Math.round(sum(({ requests }) => requests) / seconds))} locks a second: the longest wait for a free lock took ${slowest.toFixed(0)} ms\n`,
  );
}

/** No Pod has lost a lock, and one after the other has held the one that all of them want. */
function expectSafe(): void {
  const { story } = world();
  // The operator logs events, too: what it has taken from a dead server is no trouble.
  const trouble = story.lines.filter(
    ({ pod, event }) => pod.startsWith('app-') && /^(failed|lost|expired)$/.test(event),
  );
  expect(trouble.map(({ text }) => text)).toEqual([]);
  const holds = story.told('locked').flatMap((line) => line.holds ?? []);
  holds.sort(([a], [b]) => (BigInt(a) < BigInt(b) ? -1 : 1));
  expect(holds.length).toBeGreaterThan(10);
  expectApart(holds);
}

test('an application locks by a lock server while all Pods of both are replaced', async () => {
  await beginOrders(world(), PATIENT);
  await replace(SERVERS);
  await replace('app');
  expectSafe();
});

test('an application locks on when a lock server is killed, and when one is deleted by force', async () => {
  await beginOrders(world(), PATIENT);
  const [first = '', second = ''] = await serverPods(world());
  const killedAt = await world().killSupervised(first);
  const afterKill = await longestWait(world(), killedAt);
  const deletedAt = Date.now();
  await world().deletePodByForce(second);
  // The kubelet gives it two seconds.
  await world().story.untilEnded([second]);
  const afterDeletion = await longestWait(world(), deletedAt);
  process.stdout.write(
    `the longest wait for a free lock took ${afterKill.toFixed(0)} ms after SIGKILL of a server, and ${afterDeletion.toFixed(0)} ms after a deletion by force\n`,
  );
  expectSafe();
  const [crash] = await world().story.until('a crash', ({ text }) => text.includes('has crashed'));
  expect(crash.pod).toBe(first);
});

test('people outside of the Pod network can ask it', async () => {
  await installOperator(world(), '--set', 'lockServers[0].name=orders');
  const words = ['ls', '-n', world().namespace, '--server', 'orders'];
  const environment = { KUBECONFIG: world().surroundings.kubeconfig };
  const { errors } = await eventually('an answer', async () => {
    const finished = await Program.start(words, environment).finished;
    return finished.code === 0 ? finished : undefined;
  });
  expect(errors).toContain('nobody holds a lock of server orders');
});
