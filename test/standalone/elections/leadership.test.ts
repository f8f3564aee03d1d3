import { describe, expect, it } from 'vitest';
import { soleCandidate, withLeader, leaseOf, withoutLeader } from '../support/world/candidates.ts';
import { collected, rejection, sleep } from '../support/world/helpers.ts';
import type { VirtualProcess } from '../sim/world/process.ts';
import { untilAborted } from '../../../src/util/abort.ts';
import { LEASE_DURATION } from '../support/world/times.ts';

describe('Election.run', () => {
  it('campaigns again after losing a term, and resigns when the signal aborts', async () => {
    const { world, time, a } = withoutLeader();
    const stop = new AbortController();
    const terms: bigint[] = [];
    const running = a.election.run(
      async ({ fence, signal }) => {
        terms.push(fence);
        await untilAborted(signal);
      },
      { signal: stop.signal },
    );
    await time.advance(5_000);
    await world.outage(a.process, 20_000);
    await time.advance(40_000);
    expect(terms).toHaveLength(2);
    stop.abort();
    await time.settled(running, 5_000);
    expect(leaseOf(world).spec?.holderIdentity).toBe('');
  });

  it.each(['returns', 'throws'])(
    'campaigns again if the callback blocks the event loop until the term expires, and then %s',
    async (end) => {
      const { time, process, election } = soleCandidate();
      let terms = 0;
      const done = new AbortController();
      const work = (): void => {
        terms += 1;
        if (terms === 2) done.abort();
        else process.host.stall(12_000);
        if (terms === 1 && end === 'throws') throw new Error('of the work');
      };
      await time.settled(election.run(work, { signal: done.signal }));
      expect(terms).toBe(2);
    },
  );

  it('releases the Lease and rethrows an error of the work', async () => {
    const { world, time, a } = withoutLeader();
    const running = rejection(
      a.election.run(async () => {
        await sleep(world, 100);
        throw new Error('of the work');
      }),
    );
    expect(await time.settled(running)).toMatchObject({ message: 'of the work' });
    expect(leaseOf(world).spec?.holderIdentity).toBe('');
  });
});

describe('Election.observe', () => {
  it('yields each leader, and undefined when there is none', async () => {
    const { world, time, a, b, term } = await withLeader();
    const seen = observed(world.process('o'));
    await time.advance(100);
    expect(seen).toEqual(['a_1']);
    await time.settled(term.resign());
    await time.advance(100);
    expect(seen).toEqual(['a_1', undefined]);
    await time.settled(b.lead());
    await time.advance(40_000);
    expect(seen).toEqual(['a_1', undefined, 'b_1']);
    b.process.crash();
    await time.advance(LEASE_DURATION + 100);
    expect(seen).toEqual(['a_1', undefined, 'b_1', undefined]);
    void a.lead();
    await time.advance(LEASE_DURATION + 5_000);
    expect(seen).toEqual(['a_1', undefined, 'b_1', undefined, 'a_1']);
  });

  it('does not mistake a stalled watch for a dead leader', async () => {
    const { world, time, term } = await withLeader();
    const observer = world.process('o');
    const seen = observed(observer);
    await time.advance(5_000);
    for (const watch of observer.requests.watches) watch.silence();
    await time.advance(60_000);
    expect(term.valid).toBe(true);
    expect(seen).toEqual(['a_1']);
  });
});

function observed(process: VirtualProcess): (string | undefined)[] {
  return collected(process.election('controller').observe(), (leader) => leader?.identity);
}
