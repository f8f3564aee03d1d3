import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { loadState } from '../../../src/testing/api-server/state-file.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { useDirectory } from '../../support/directory.ts';
import { readFixture, RestoredWorld } from './fixture.ts';

const directory = useDirectory();

it('a stored counter and a stored latch go on counting', async () => {
  const world = await RestoredWorld.open('states');
  expect(await world.settled(world.client.counter('orders').add(1))).toBe(43);
  expect(await world.settled(world.client.latch('ready', { count: 3 }).countDown())).toBe(1);
});

it('a stored barrier counts the party that has arrived', async () => {
  const world = await RestoredWorld.open('states');
  const [, seconds] = await world.timed(world.client.barrier('round', { parties: 2 }).arrive());
  expect(seconds).toBeLessThan(1);
});

it.each([1, 2])('a state file of format %i keeps its objects, and tokens grow', async (format) => {
  const { file, tokens } = readFixture(`state-file-${format}`) as {
    file: object;
    tokens: { x: string };
  };
  await using donor = await ApiServer.start();
  const { tokenKey, certificate } = donor.state();
  const path = directory('state.json');
  await writeFile(path, JSON.stringify({ ...file, tokenKey, certificate }));

  await using server = await ApiServer.start({ state: await loadState(path) });
  await using client = await connectToServer(server);
  expect(await client.counter('orders').add(1)).toBe(43);
  expect(await client.lock('x').run(({ fence }) => fence)).toBeGreaterThan(BigInt(tokens.x));
});
