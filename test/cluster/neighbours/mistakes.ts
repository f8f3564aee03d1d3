import { expect } from 'vitest';
import { eventually } from '../../../harness/process/program.ts';
import { CONTAINER, PLAIN, type PodOptions } from '../chart/pod-locks/pods.ts';
import { locking, type Team } from './team.ts';

export interface Mistake {
  /** Runs before the mistake, while the operator is up. */
  readonly prepare?: (team: Team) => Promise<void>;
  /** Makes the mistake. The returned function checks that the team makes the progress that its limits allow. */
  readonly make: (team: Team) => Promise<() => Promise<void>>;
}

/** A Pod without a lock, with a script in its spec, as workflow engines create them. */
function withScript(bytes: number, character = 'x'): PodOptions {
  const env = [{ name: 'SCRIPT', value: character.repeat(bytes) }];
  return { ...PLAIN, spec: { containers: [{ ...CONTAINER, env }] } };
}

function largePods(count: number, options: PodOptions): Mistake {
  return {
    async make(team) {
      await team.createMany('step', count, () => options);
      await team.create('last-step', locking('own', options.spec));
      return () => team.untilUngated('last-step');
    },
  };
}

/** Ends the holders, `times` in a row. Each time, `count` Pods must hold their locks. */
async function turnOver(team: Team, times: number, count = 1): Promise<void> {
  for (let turn = 0; turn < times; turn += 1)
    for (const name of await team.holders(count)) await team.remove(name);
}

export const MISTAKES: Readonly<Record<string, Mistake>> = {
  '1,500 Pods of 50 KB': largePods(1_500, withScript(50_000)),
  '500 Pods of 140 KB': largePods(500, withScript(140_000)),
  '80 Pods of 1.4 MB': largePods(80, withScript(1_400_000)),
  'Pods of 1.5 MB that have 9 MB as JSON': largePods(4, withScript(1_500_000, '<')),

  '3,000 Pods that wait for one lock': {
    async make(team) {
      await team.createMany('job', 3_000, () => locking('database'));
      return async () => {
        await team.event('WaitingForLock');
        await team.untilUngated('job-0');
      };
    },
  },

  'a webhook that hangs': {
    async make(team) {
      await team.webhook(['*'], 'hangs');
      await team.createMany('job', 100, (index) => locking(`lock-${index % 50}`), 100);
      return async () => {
        await team.holders(10);
        await team.event('LockAcquired');
      };
    },
  },

  'a webhook that denies Leases': {
    async make(team) {
      const repair = await team.webhook(['leases'], 'denies');
      await team.createMany('job', 100, (index) => locking(`lock-${index}`));
      return async () => {
        expect(await team.event('LockFailed')).toContain('admission webhook team.leasehold.test');
        await repair();
        await team.holders(100);
      };
    },
  },

  'a burst that fills a quota on Leases': {
    async make(team) {
      await team.quota('count/leases.coordination.k8s.io', 10);
      await team.createMany('job', 40, (index) => locking(`lock-${index}`), 40);
      return async () => {
        expect(await team.event('LockFailed')).toContain('quota');
        // Each holder takes two Leases.
        await turnOver(team, 1, 5);
        await team.holders(2);
      };
    },
  },

  'a burst that fills a quota on Pods': {
    async make(team) {
      await team.quota('pods', 10);
      await expect(team.createMany('job', 40, () => locking('database'), 1)).rejects.toThrow(
        'exceeded quota',
      );
      return () => turnOver(team, 10);
    },
  },

  'a terminating namespace': {
    // Holders without a grace period have the operator's finalizer, so the namespace waits for the operator.
    async prepare(team) {
      const spec = { terminationGracePeriodSeconds: 0 };
      await team.createMany('job', 40, (index) => locking(`lock-${index % 10}`, spec));
      await team.holders(10);
    },
    async make({ cluster, path }) {
      await cluster.expect('DELETE', path);
      const isGone = async () => (await cluster.request('GET', path)).status === 404;
      return async () => {
        await eventually('the end of the namespace', isGone);
      };
    },
  },
};
