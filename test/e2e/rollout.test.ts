import { expect, test } from 'vitest';
import { eventually } from '../../harness/process/program.ts';
import { rollOut } from '../../harness/pods/rollout.ts';
import { expectDisjoint, turnsIn } from './succession.ts';
import { useWorld } from './use-world.ts';

const world = useWorld();

test('a rolling update hands over the leadership without overlapping terms', async () => {
  await world().runDeployment('app', 'lead', 3);
  await world().logs.untilLogged('connected', 3);
  await world().logs.untilLogged('leads');
  const old = await world().pods('app');

  await rollOut(world(), 'app');
  const leader = await eventually('a leader of the new Pods', async () => {
    const holder = (await world().lease('leader'))?.spec?.holderIdentity ?? '';
    return (await world().pods('app')).find((name) => holder.startsWith(name));
  });
  expect(old).not.toContain(leader);
  await world().logs.until('its lead', ({ pod, event }) => pod === leader && event === 'leads');
  // Wait until the logs of the old Pods are complete. Each Pod has its own log stream, and any stream may lag.
  await world().logs.untilEnded(old);

  // Wait until every former leader has logged the end of its term.
  await world().logs.untilLogged('led', world().logs.events('leads').length - 1);
  const terms = turnsIn(world(), 'leads', 'led');
  expect(terms.length).toBeGreaterThan(1);
  expect(world().logs.events('leads').at(-1)?.pod).toBe(leader);
  expectDisjoint(terms);
  const gaps = terms.slice(1).map(([, from], index) => from - (terms[index]?.[2] ?? 0));
  process.stdout.write(`between the terms of the rolling update: ${gaps.join(', ')} ms\n`);
});
