import { beforeAll, describe, expect, test } from 'vitest';
import type { Pod } from '../../../harness/cluster/guarded.ts';
import { manifestsOf } from '../../../harness/docs/manifests.ts';
import { find } from '../../../harness/helm/manifests.ts';
import { eventually, Program, type Finished } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { CHALLENGE_ANNOTATION, RESERVATION_LABEL } from '../../../src/protocol/lease.ts';
import { NEVER_EXPIRES } from '../../../src/protocol/record.ts';
import { now } from './attacks.ts';
import { uniqueName } from './leases.ts';
import { accepted } from './lock-entries.ts';
import { guarded, other } from './pods.ts';

type User = Pick<Pod, 'kubeconfig'>;

const ROLE = 'leasehold-guard-reserve';

const roleRules = () =>
  find(manifestsOf('deploy/guard/rbac.yaml'), 'ClusterRole', ROLE).rules ?? [];

function start({ kubeconfig }: User, ...words: readonly string[]): Program {
  return Program.start(['-n', guarded.namespace, ...words], { KUBECONFIG: kubeconfig });
}

const reserve = (user: User, lock: string, owner = 'ci'): Promise<Finished> =>
  start(user, 'reserve', lock, '--owner', owner, '--ttl', LONG_TTL).finished;

const unreserve = (user: User, lock: string): Promise<Finished> =>
  start(user, 'unreserve', lock, '--owner', 'ci').finished;

const exec = (user: User, lock: string): Program =>
  start(user, 'exec', lock, '--ttl', LONG_TTL, '--', 'sh', '-c', 'echo holds; read line');

async function sessionOf(lock: string): Promise<string> {
  return (await guarded.read(lock))?.spec?.holderIdentity ?? '';
}

export function reservations(): void {
  describe('reservations', () => {
    /** These two have the role for reservations, and `other` does not. */
    let step: Pod;
    let person: User;

    beforeAll(async () => {
      const { cluster, namespace } = guarded;
      const rules = roleRules();
      step = await guarded.pod('step', 'ci');
      await cluster.grant(namespace, { kind: 'ServiceAccount', name: 'ci', namespace }, rules);
      await cluster.grant(namespace, { kind: 'User', name: 'ann' }, [
        ...applicationRules(),
        ...rules,
      ]);
      person = { kubeconfig: await guarded.kubeconfigOf('ann') };
    });

    test('another principal with the role can repeat and end one, and a waiter gets the lock', async () => {
      const lock = uniqueName();
      const { output } = await reserve(step, lock);
      const waiter = exec(other, lock);
      await waiter.printedToStderr(/reservation of ci/);
      expect(await reserve(person, lock)).toMatchObject({ code: 0, output });
      expect(await unreserve(person, lock)).toMatchObject({ code: 0 });
      expect(await waiter.goOn()).toMatchObject({ code: 0, output: 'holds\n' });
    });

    test('one that nobody awaits leaves no Lease behind', async () => {
      const lock = uniqueName();
      expect(await reserve(person, lock)).toMatchObject({ code: 0 });
      const session = await sessionOf(lock);
      expect(await unreserve(step, lock)).toMatchObject({ code: 0 });
      expect([await guarded.read(lock), await guarded.read(session)]).toEqual([
        undefined,
        undefined,
      ]);
    });

    test.each([
      ['an owner of 244 characters', 'o'.repeat(244), ''],
      ['a long owner with a reason', 'o'.repeat(150), 'r'.repeat(82)],
    ])('%s can wait for a lock, as a user with a long name', async (_, owner, reason) => {
      const [lock, name] = [uniqueName(), uniqueName().padEnd(130, 'u')];
      const rules = [...applicationRules(), ...roleRules()];
      await guarded.cluster.grant(guarded.namespace, { kind: 'User', name }, rules);
      const user = { kubeconfig: guarded.cluster.kubeconfigPath };
      // The entry of a semaphore is longer than that of a lock.
      const options = ['--permits', '1', '--ttl', LONG_TTL];
      await start(step, 'reserve', lock, '--owner', 'ci', ...options).finished;
      const flags = [lock, '--owner', owner, '--as', name];
      const waiter = start(user, 'reserve', ...flags, '--reason', reason, ...options);
      await waiter.printedToStderr(/is taken: waiting for it/);
      await unreserve(step, lock);
      expect(await waiter.finished).toMatchObject({ code: 0 });
      const { errors } = await start(user, 'unreserve', ...flags).finished;
      expect(errors).toContain(`${owner} has released lock`);
    });

    test('without the role, both commands fail at once and name it', async () => {
      const lock = uniqueName();
      await reserve(step, lock);
      for (const denied of [await reserve(other, lock, 'bob'), await unreserve(other, lock)]) {
        expect(denied.code).toBe(77);
        expect(denied.errors).toContain(ROLE);
      }
      const session = await sessionOf(lock);
      expect((await other.send('DELETE', session)).body.message).toContain('guard/delete');
      // Older waiters challenge every holder.
      const challenge = { metadata: { annotations: { [CHALLENGE_ANNOTATION]: '0a-1' } } };
      accepted(await other.merge(`${session}?fieldManager=leasehold-ask`, challenge));
    });

    test('a rejected release --force advises unreserve, which frees the lock', async () => {
      const lock = uniqueName();
      await reserve(step, lock);
      // The guard has another rule for a lock that is only seconds old.
      const forced = await eventually('the advice', async () => {
        const { errors } = await start(person, 'release', lock, '--force', '--yes').finished;
        return errors.includes('Without that verb, end the reservation') ? errors : undefined;
      });
      const words = /leasehold (unreserve .*)$/m.exec(forced)?.[1]?.split(' ') ?? [];
      const advised = await Program.start(words, { KUBECONFIG: person.kubeconfig }).finished;
      expect(advised, advised.errors).toMatchObject({ code: 0 });
      expect(await guarded.read(lock)).toBeUndefined();
    });

    test('the role gives no power over a session without the label', async () => {
      const [foreign, own] = [uniqueName(), uniqueName()];
      const holders = [exec(other, foreign), exec(step, own)];
      for (const holder of holders) await holder.printed(/holds/);
      const metadata = { labels: { [RESERVATION_LABEL]: 'true' } };
      const spec = { holderIdentity: '' };
      for (const change of [{ metadata }, { spec }, { metadata, spec }]) {
        const { body } = await step.merge(await sessionOf(foreign), change);
        expect(body.message).toContain('guard/held');
      }
      const endless = { spec: { leaseDurationSeconds: NEVER_EXPIRES, renewTime: now() } };
      const { body } = await step.merge(await sessionOf(own), endless);
      expect(body.message).toContain('guard/duration');
      for (const holder of holders) expect(await holder.goOn()).toMatchObject({ code: 0 });
    });
  });
}
