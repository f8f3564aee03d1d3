import { beforeAll, describe, expect } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { attemptsOf } from './attempts.ts';
import { other, thief, useGuardedPods, victim } from './pods.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { create, entry, held, lock, session } from './leases.ts';
import { rejectsAll } from './refused.ts';

useGuardedPods();
/** The uid of the session of the pod `other`, which waits for the attacked lock. */
let waiting: string;

beforeAll(async () => {
  waiting = (await session(other, { metadata: { name: 'bb' } })).metadata.uid ?? '';
});

const targets = {
  election: () => create(victim, held(victim)),
  session: () => {
    const owner = { apiVersion: 'v1', kind: 'Pod', name: victim.name, uid: victim.uid };
    return session(victim, { metadata: { ownerReferences: [owner] } });
  },
  /**
   * Creates a lock that the pod `victim` holds. The pod `other` is first in its queue, and the attacker `thief` is
   * second.
   */
  lock: async () => {
    const { uid = '' } = (await targets.session()).metadata;
    const own = { 'holder.leasehold.dev/aa-1': entry(victim, 'aa', { uid }) };
    const { name } = (await create(victim, lock(own, { spec: { holderIdentity: 'aa' } }))).metadata;
    const join = async (pod: Pod, annotations: object): Promise<Lease> => {
      const joined = await pod.merge(name, { metadata: { annotations } });
      expect(joined.body.message).toBeUndefined();
      return joined.body;
    };
    await join(other, { 'queue.leasehold.dev/bb-1': entry(other, 'bb', { uid: waiting }) });
    return join(thief, { 'queue.leasehold.dev/cc-1': entry(thief, 'cc') });
  },
} as const;

const attempts = attemptsOf(() => waiting);
for (const kind of ['election', 'session', 'lock'] as const) {
  // The tests can run concurrently, because each attacks its own Lease.
  describe.concurrent(`the guard on a held ${kind}`, () => {
    rejectsAll(() => targets[kind](), attempts[kind]);
  });
}
