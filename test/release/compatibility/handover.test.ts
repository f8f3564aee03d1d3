import { assert, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { childrenOf } from '../../../harness/process/program.ts';
import { openCluster } from '../../../src/kube/cluster.ts';
import { leaseApi, MAX_TIMEOUT_MS } from '../../../src/kube/lease/lease-api.ts';
import { BOTH_WAYS, VERSIONS, type Version } from './builds.ts';
import { MixedCluster } from './mixed-cluster.ts';

/** A TTL that is longer than any test, so that no test can pass just because a session expired. */
const TTL_SECONDS = 600;

describe.for(BOTH_WAYS)(
  'state that the %s version stores for a successor of the %s version',
  ([from, to]) => {
    let cluster: MixedCluster;

    beforeAll(async () => {
      cluster = await MixedCluster.begin('current');
      return () => cluster[Symbol.asyncDispose]();
    });

    async function json<T>(version: Version, ...words: readonly string[]): Promise<T> {
      const { code, output, errors } = await cluster.run(version, ...words, '-o', 'json');
      expect({ version, words, code, errors }).toMatchObject({ code: 0 });
      return JSON.parse(output) as T;
    }

    it('the record of the previous leader is kept after a takeover, and both CLI versions show the record', async () => {
      const [first, second] = await Promise.all([
        cluster.join(from, 'first', TTL_SECONDS),
        cluster.join(to, 'second', TTL_SECONDS),
      ]);
      await first.call('lead', 'director', '');
      await first.call('resign');
      await second.call('lead', 'director', '');
      for (const version of VERSIONS) {
        expect(await json(version, 'describe', 'director'), version).toMatchObject({
          leader: 'second',
          last: { leader: 'first', reason: 'resigned' },
        });
      }
    });

    it('the term after a Java leader is released without a holderIdentity if both versions know leasehold.dev/after-java', async () => {
      const { transport, namespace } = await openCluster({ kubeconfig: cluster.kubeconfig });
      onTestFinished(() => transport.close());
      const api = leaseApi(transport, namespace, MAX_TIMEOUT_MS);
      const released = { metadata: { name: 'mixed', namespace }, spec: { leaseTransitions: 1 } };
      await api.create(released, { fieldManager: 'Kubernetes Java Client' });
      const leader = await cluster.join(from, 'after-java', TTL_SECONDS);
      await leader.call('lead', 'mixed', '');
      await leader.kill();

      await json(to, 'resign', 'mixed', '--force', '--yes');
      const read = await api.get('mixed');
      assert(read.kind === 'done');
      expect(read.body.spec?.holderIdentity).toBeUndefined();
    });

    it('after a lock server crashes, its successor waits for the clients that are listed in the Lease', async () => {
      const ttl = ['--ttl', `${TTL_SECONDS}s`];
      const crashing = await cluster.serveLocks(from, ...ttl);
      const [holder, waiter] = await Promise.all([
        cluster.joinServed(from, 'holder', TTL_SECONDS),
        cluster.joinServed(to, 'waiter', TTL_SECONDS),
      ]);
      const fence = await holder.call('lock', 'till');
      const { holders } = await json<{ holders: [{ session: string }] }>(
        to,
        'describe',
        'orders.server.members',
      );

      // Pause the holder, so that it cannot reconnect. The next server then knows about the holder only from the client
      // list in the Lease.
      holder.signal('SIGSTOP');
      for (const pid of [crashing.pid, ...childrenOf(crashing.pid)]) process.kill(pid, 'SIGKILL');
      await json(to, 'revoke', holders[0].session, '--now', '--yes');
      await cluster.serveLocks(to, ...ttl);
      // An unrelated lock is granted immediately. Without the stored client list, the new server would grant no lock
      // for three TTLs.
      await waiter.call('lock', 'unrelated');
      const next = waiter.call('lock', 'till');
      const first = await Promise.race([
        next.then(() => 'granted'),
        waiter.call('waits', 'till').then(() => 'queued'),
      ]);
      expect(first).toBe('queued');

      holder.signal('SIGCONT');
      await holder.call('release', 'till');
      expect(await next).toBeGreaterThan(fence);
    });
  },
);
