import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { load } from 'js-yaml';
import { test } from 'vitest';
import { installOperator } from './operator.ts';
import { rollOut } from './rollout.ts';
import { expectApart, turnsIn } from './succession.ts';
import { useWorld } from './use-world.ts';

const root = join(import.meta.dirname, '../..');

const world = useWorld();

/** The patch by which `deploy/sidecar` adds a sidecar. */
interface Patch {
  readonly spec: {
    readonly template: { readonly spec: { readonly initContainers: readonly [{ name: string }] } };
  };
}

/** A Python program with such a sidecar, in three Pods. */
async function installPython(): Promise<void> {
  const { image, python } = world().surroundings;
  const [leasehold, program, patch] = await Promise.all([
    readFile(join(root, 'clients/python/leasehold.py'), 'utf8'),
    readFile(join(import.meta.dirname, 'app/shared.py'), 'utf8'),
    readFile(join(root, 'deploy/sidecar/container.yaml'), 'utf8'),
  ]);
  await world().create('/api/v1', 'configmaps', {
    metadata: { name: 'program' },
    data: { 'leasehold.py': leasehold, 'shared.py': program },
  });
  const [sidecar] = (load(patch) as Patch).spec.template.spec.initContainers;
  const labels = { app: 'invoices' };
  // The container that the test kills.
  const annotations = { 'kubectl.kubernetes.io/default-container': sidecar.name };
  const main = {
    ...{ name: 'invoices', image: python, command: ['python3', '/program/shared.py'] },
    volumeMounts: [{ name: 'program', mountPath: '/program' }],
  };
  await world().create('/apis/apps/v1', 'deployments', {
    metadata: { name: 'invoices' },
    spec: {
      replicas: 3,
      selector: { matchLabels: labels },
      template: {
        metadata: { labels, annotations },
        spec: {
          serviceAccountName: 'application',
          initContainers: [{ ...sidecar, image }],
          containers: [main],
          volumes: [{ name: 'program', configMap: { name: 'program' } }],
        },
      },
    },
  });
}

test('Python programs with sidecars share a lock with Node, through a rolling update and a kill', async () => {
  const { story } = world();
  // It hears that the sidecar has ended, while the program still relies on its last answer.
  await installOperator(world());
  await installPython();
  await world().runDeployment('node', 'share', 1);
  const [{ pod: node }] = await story.untilTold('connected');
  const isPython = ({ pod, event }: { pod: string; event: string }): boolean =>
    pod !== node && event === 'holds';
  await story.until('a hold of Python', isPython);
  await story.until('a hold of Node', ({ pod, event }) => pod === node && event === 'holds');

  await rollOut(world(), 'invoices');
  const pods = await world().podsOf('app=invoices');
  for (const pod of pods) await world().untilSessionsAreOld(pod);
  const updatedAt = Date.now();
  const isOfNew = (line: { pod: string; event: string; at: number }): boolean =>
    isPython(line) && line.at > updatedAt && pods.includes(line.pod);
  // Its sidecar is killed while it works.
  const [{ pod: victim }] = await story.until('a hold of a new Pod', isOfNew);
  const killedAt = await world().killContainer(victim);
  await story.until(
    'a hold by the next sidecar',
    (line) => isOfNew(line) && line.pod === victim && line.at > killedAt,
  );

  const fences = new Set(story.told('holds').map(({ fence }) => fence));
  // Each Pod tells by a stream of its own, some later than others.
  await story.until(
    'the end of each hold',
    ({ event, fence }) => event === 'held' && fences.has(fence),
    fences.size,
  );
  expectApart(turnsIn(world(), 'holds', 'held').filter(([fence]) => fences.has(fence)));
});
