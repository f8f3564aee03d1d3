import { describe, expect, it } from 'vitest';
import { HOLDER_PRINCIPAL_ANNOTATION } from '../../../src/protocol/lease.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { candidateOf } from '../support/world/candidates.ts';
import { FORBIDDEN, must, on, outcomeOf } from '../support/world/helpers.ts';
import { World } from '../support/world/world.ts';

const DENIAL = {
  ...FORBIDDEN,
  message: `leasehold-guard/principal: the annotation ${HOLDER_PRINCIPAL_ANNOTATION} must be user:alice`,
};

describe.each<[string, (process: VirtualProcess) => Promise<unknown>]>([
  ['a session', (process) => process.acquire('x')],
  ['an election', (process) => candidateOf(process).lead()],
])('if the guard demands a principal in the Lease of %s', (_, start) => {
  it('the process repeats the write with that principal', async () => {
    const { world, time, store, a } = new World();
    world.injectOnce(on('a', 'create'), DENIAL);
    await time.settled(start(a), 100);
    const { name } = must(world.requests.find(on('a', 'create')));
    expect(store.peek(name)?.metadata.annotations?.[HOLDER_PRINCIPAL_ANNOTATION]).toBe(
      'user:alice',
    );
  });

  it('the call fails if the guard rejects that write too', async () => {
    const { world, time, a } = new World();
    world.injectEach(on('a', 'create'), DENIAL);
    expect(await time.settled(outcomeOf(start(a)))).toBe('FORBIDDEN');
    expect(world.requests.filter(on('a', 'create'))).toHaveLength(2);
  });
});
