import { expect, test } from 'vitest';
import { expectDisjoint, turnsIn } from './succession.ts';
import { useWorld } from './use-world.ts';

const world = useWorld();

test('three replicas hold a lock one at a time and elect one leader, and each Pod owns its session Lease', async () => {
  await world().runDeployment('app', 'turns', 3);
  await world().logs.untilLogged('done', 3);
  await world().logs.untilLogged('leads');

  const turns = turnsIn(world(), 'holds', 'held');
  expect(turns).toHaveLength(30);
  expectDisjoint(turns);
  expect(world().logs.events('leads')).toHaveLength(1);

  const pods = new Set(
    world()
      .logs.events('held')
      .map(({ pod }) => pod),
  );
  expect(pods.size).toBe(3);
  for (const name of pods) {
    const { metadata } = await world().pod(name);
    const [session] = await world().sessionsOf(metadata.uid);
    // The client finds the owning Pod in its service account token. It finds the container name in the mounts that the
    // kubelet creates.
    expect(session?.metadata.ownerReferences).toMatchObject([
      { kind: 'Pod', name, uid: metadata.uid },
    ]);
    expect(session?.metadata.annotations?.['leasehold.dev/container']).toBe('main');
  }
});
