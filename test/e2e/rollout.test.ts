import { expect, test } from 'vitest';
import { eventually } from '../../harness/process/program.ts';
import { rollOut } from '../../harness/pods/rollout.ts';
import { expectApart, turnsIn } from './succession.ts';
import { useWorld } from './use-world.ts';

const world = useWorld();

test('a rolling update hands leadership on, one term after the other', async () => {
  await world().runDeployment('app', 'lead', 3);
  await world().story.untilTold('connected', 3);
  await world().story.untilTold('leads');
  const old = await world().pods('app');

  await rollOut(world(), 'app');
  const leader = await eventually('a leader of the new Pods', async () => {
    const holder = (await world().lease('leader'))?.spec?.holderIdentity ?? '';
    return (await world().pods('app')).find((name) => holder.startsWith(name));
  });
  expect(old).not.toContain(leader);
  await world().story.until('its lead', ({ pod, event }) => pod === leader && event === 'leads');
  // Each Pod tells by a stream of its own, the older ones perhaps later.
  await world().story.untilEnded(old);

  // Whoever leads has told that it does, and all others that they have led.
  await world().story.untilTold('led', world().story.told('leads').length - 1);
  const terms = turnsIn(world(), 'leads', 'led');
  expect(terms.length).toBeGreaterThan(1);
  expect(world().story.told('leads').at(-1)?.pod).toBe(leader);
  expectApart(terms);
  const gaps = terms.slice(1).map(([, from], index) => from - (terms[index]?.[2] ?? 0));
  process.stdout.write(`between the terms of the rolling update: ${gaps.join(', ')} ms\n`);
});
