import { expect, it } from 'vitest';
import { withResignRequest } from '../../../src/protocol/election-lease.ts';
import { lastTerm } from '../../../src/protocol/last-term.ts';
import { candidate, type Candidate, runCandidate, leaseOf } from '../support/world/candidates.ts';
import { World } from '../support/world/world.ts';

const ENDINGS: Record<string, (world: World, leader: Candidate, health: { ok: boolean }) => void> =
  {
    resigned: (_, { election }) => void election.leadership?.resign(),
    asked: (world) => {
      world.store.replace(withResignRequest(leaseOf(world)));
    },
    unhealthy: (_, __, health) => {
      health.ok = false;
    },
    stopped: (_, { process }) => void process.close(),
    silent: (_, { process }) => process.crash(),
  };

it.each(Object.entries(ENDINGS))(
  "the election Lease records why the previous leader's term ended: %s",
  async (reason, end) => {
    const { world, time } = new World();
    const health = { ok: true };
    const a = runCandidate(world, 'a', { health: () => health.ok });
    await time.advance(1_000);
    const leader = leaseOf(world).spec?.holderIdentity;
    const next = candidate(world, 'b').lead();
    await time.advance(60_000);
    end(world, a, health);
    await time.settled(next, 60_000);
    expect(lastTerm(leaseOf(world))).toMatchObject({ leader, reason });
  },
);
