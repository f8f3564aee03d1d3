// @module-tag long
import { seeded } from '../../../harness/util/random.ts';
import { describe, expect, it } from 'vitest';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { Manager } from '../../../src/operator/manager.ts';
import { giveUpTerm, reclaim } from '../../../src/supervisor/reclaim.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { OperatorWorld } from '../operator/operator-world.ts';
import { forAll, expectNoCrash } from './budget.ts';
import { GarbledRequests, corruptions, type Corruption } from './garbled-requests.ts';

const PHASE_MS = 30_000;
/**
 * The maximum time that the operator needs to detect a watch that delivers no events. A corrupted resourceVersion can
 * be in the future, and a watch that resumes from that version receives no events.
 */
const STALE_WATCH_MS = 100_000;
const MAX_REQUESTS_PER_SECOND = 60;

/** Creates a simulated cluster, and an API client for `user` whose responses are corrupted. */
function garbledWorld(user: string, choices: Corruption[]) {
  const world = new OperatorWorld();
  const host = new VirtualHost(world.time);
  const token = world.handler.tokens.ofUser(user, ['system:masters']);
  const direct = new DirectRequests(world.handler, host, token);
  return { world, host, requests: new GarbledRequests(direct, choices) };
}

describe('with corrupted API responses,', () => {
  expectNoCrash();

  it('the operator keeps running, and frees locks again once the corruption stops', () =>
    forAll(15, [corruptions], async (choices) => {
      const { world, host, requests } = garbledWorld('operator', choices);
      const { time } = world;
      const operator = new Manager({
        requests,
        clock: host,
        random: seeded(1),
        report: () => undefined,
        namespaces: undefined,
        stuckAfter: 20,
        leaderLabel: true,
      });
      const stopping = new AbortController();
      const watching = operator.runReplica(stopping.signal);
      const leading = operator.runControllers(stopping.signal);

      const [first, second, third] = await Promise.all(['a', 'b', 'c'].map((it) => world.pod(it)));
      if (!first || !second || !third) throw new Error('no Pods');
      await first.leasehold.lock('lock').acquire();
      const waiting = second.leasehold.lock('lock').acquire();
      await time.advance(3_000);
      await world.die(first);
      await time.advance(PHASE_MS);
      expect(requests.sent / (PHASE_MS / 1_000)).toBeLessThan(MAX_REQUESTS_PER_SECOND);
      await time.settled(waiting);
      requests.isGarbling = false;
      await time.advance(STALE_WATCH_MS);

      const next3 = third.leasehold.lock('lock').acquire();
      await time.advance(1_000);
      await world.die(second);
      const crashedAt = time.now;
      await time.settled(next3);
      // The operator must free the lock. Without the operator, the waiter would wait for the TTL of 15 s.
      expect(time.now - crashedAt).toBeLessThan(5_000);
      stopping.abort();
      requests.close();
      await time.settled(Promise.all([watching, leading]));
    }));

  it('the supervisor finishes its cleanup, or fails with a LeaseholdError', () =>
    forAll(40, [corruptions], async (choices) => {
      const { world, host, requests } = garbledWorld('supervisor', choices);
      const { time } = world;
      const [dead, other] = [world.process('dead', ''), world.process('other', '')];
      await dead.leasehold.lock('lock').acquire();
      const waiting = other.leasehold.lock('lock').acquire();
      const term = await dead.leasehold.election('election').acquire();
      await time.advance(2_000);
      world.crash(dead);

      const lease = world.lease('lock');
      const [holder] = lease ? parseRecord(lease).holders : [];
      if (!holder) throw new Error('nobody holds');
      const session = { name: holder.session, uid: holder.sessionUid, ttl: 15 };
      const acquireTime = world.lease('election')?.spec?.acquireTime ?? '';
      const late = new AbortController();
      host.schedule(5_000, () => late.abort());
      const context = { api: leaseApi(requests, 'default', 2_000), clock: host };
      const results = await time.settled(
        Promise.allSettled([
          reclaim(
            context,
            { ...session, attempts: [{ id: holder.id, lock: 'lock' }] },
            late.signal,
          ),
          giveUpTerm(
            context,
            { election: 'election', identity: term.identity, acquireTime },
            late.signal,
          ),
        ]),
      );
      for (const one of results) {
        if (one.status === 'rejected' && !isLeaseholdError(one.reason)) throw one.reason;
      }
      await time.settled(waiting);
    }));
});
