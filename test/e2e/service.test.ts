import { expect, test } from 'vitest';
import { eventually } from '../../harness/process/program.ts';
import { installOperator } from '../../harness/pods/operator.ts';
import { rollOut } from '../../harness/pods/rollout.ts';
import { useWorld } from './use-world.ts';

const world = useWorld();

/** Creates a Service that selects the leader label, and returns its cluster IP. */
async function createService(): Promise<string> {
  const path = world().path('/api/v1', 'services');
  const { spec } = await world().client.expect<{ spec: { clusterIP: string } }>('POST', path, {
    metadata: { name: 'web-leader' },
    spec: {
      selector: { app: 'web', 'leasehold.dev/leader': 'web' },
      ports: [{ port: 80, targetPort: 8080 }],
    },
  });
  return spec.clusterIP;
}

function labelled(): Promise<string[]> {
  return world().podsOf('leasehold.dev/leader=web');
}

/** Waits until all responses have come from this Pod for five consecutive seconds. */
async function untilOnlyResponder(pod: string): Promise<void> {
  await eventually(`responses from only ${pod}`, () => {
    const last = world().logs.events('answered').slice(-5);
    return last.length === 5 && last.every(({ by }) => by?.join() === pod);
  });
}

test('a Service routes to the leader, and no request needs more than one retry during a rolling update', async () => {
  await installOperator(world(), '--set', 'operator.leaderLabel=true');
  const address = await createService();
  await world().runDeployment('web', 'serve', 3);
  const [leader] = await world().logs.untilLogged('leads');
  await eventually('the label of the leader', async () => {
    return (await labelled()).join() === leader.pod;
  });
  // Wait until the Service has a ready endpoint, too.
  await eventually('an endpoint', async () => {
    const slices = world().path('/apis/discovery.k8s.io/v1', 'endpointslices');
    const { items } = await world().client.expect<{
      items: { endpoints: { conditions: { ready?: boolean } }[] | null }[];
    }>('GET', `${slices}?labelSelector=kubernetes.io%2Fservice-name%3Dweb-leader`);
    return items.some(({ endpoints }) => endpoints?.some((one) => one.conditions.ready));
  });

  const old = await world().pods('web');
  await world().runPod('client', 'load', { URL: `http://${address}/` });
  await world().logs.untilLogged('loads');
  await untilOnlyResponder(leader.pod);
  await rollOut(world(), 'web');
  const last = await eventually('the label on one of the new Pods alone', async () => {
    const [name = '', ...others] = await labelled();
    return name !== '' && others.length === 0 && !old.includes(name) ? name : undefined;
  });
  await world().logs.until('its lead', ({ pod, event }) => pod === last && event === 'leads');
  await untilOnlyResponder(last);
  await world().deletePod('client');
  const [ended] = await world().logs.untilLogged('loaded');
  const { requests = 0, perSecond = 0, failed, failedTwice, slowestMs } = ended;
  process.stdout.write(
    `at ${perSecond} a second to the leader's Service: ${requests} requests, ${String(failed)} failed, ${String(failedTwice)} of them again; the slowest response took ${String(slowestMs)} ms\n`,
  );
  // The load generator aims at 100 requests per second. Even a slow machine must reach a tenth of that.
  expect(perSecond).toBeGreaterThan(10);
  expect(failedTwice).toBe(0);
});
