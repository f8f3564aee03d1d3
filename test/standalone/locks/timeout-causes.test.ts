import { expect, test } from 'vitest';
import { HOLDER_PREFIX } from '../../../src/protocol/record.ts';
import { failure } from '../support/diagnostics.ts';
import { must, on } from '../support/world/helpers.ts';
import { locked } from '../support/world/locked.ts';
import { peek } from '../support/world/tools.ts';
import { World } from '../support/world/world.ts';

const SLOW = { kind: 'slow', there: 1_500, back: 0 } as const;

async function expectCause(world: World, timeout: number, cause: string): Promise<void> {
  const waiting = world.time.settled(world.b.acquire('x', { timeout }));
  await expect(waiting).rejects.toThrow(failure('TIMEOUT', cause));
}

test.each([0, 1_000])('a timeout of %i ms names the holder', async (timeout) => {
  await expectCause(await locked(), timeout, ': held by a-');
});

test.each([0, 1_000])(
  'a timeout of %i ms names a slow API server, and a longer one succeeds',
  async (timeout) => {
    const world = new World();
    world.injectEach(on('b'), SLOW);
    await expectCause(world, timeout, ': the API server has not responded in time');
    await world.acquireAndRelease(world.b.acquire('x', { timeout: '20s' }));
  },
);

test('a timeout names a grant that is still being written', async () => {
  const world = await locked();
  world.a.crash();
  const keys = Object.keys(peek(world, 'x').metadata.annotations ?? {});
  const holder = must(keys.find((key) => key.startsWith(HOLDER_PREFIX)));
  world.store.editByHand('x', { annotations: { [holder]: null } });
  world.injectEach(({ verb }) => ['replace', 'patch', 'remove'].includes(verb), SLOW);
  await expectCause(world, 1_000, 'it has no holder');
});
