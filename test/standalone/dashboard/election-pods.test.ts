import { beforeEach, describe, expect, it } from 'vitest';
import { ElectionPodCache } from '../../../src/dashboard/server/election-pod-cache.ts';
import { noResponse } from '../../../src/kube/outcome.ts';
import { factsOf } from '../../../src/inspect/facts.ts';
import { Snapshot } from '../../../src/inspect/snapshot.ts';
import { LAST_TERM_ANNOTATION } from '../../../src/protocol/lease.ts';
import type { Requests } from '../../../src/kube/transport/requests.ts';
import { done } from '../sim/world/responses.ts';
import { ago, AT, lease } from '../support/leases.ts';
import { must } from '../support/world/helpers.ts';
import { PODS, Scene } from './scene.ts';

describe('the dashboard', () => {
  let scene: Scene;
  let lists: number;

  beforeEach(() => {
    scene = new Scene();
    lists = 0;
    scene.intercept = (request, send) => {
      if (request.path === PODS && request.query?.labelSelector === undefined) lists += 1;
      return send();
    };
  });

  it(
    'shows an election whose Pod crashes, until a leader is elected',
    { tags: 'long' },
    async () => {
      scene.startOperator();
      await scene.open();
      const startedAt = new Date(scene.serverClock.wall() - 1_000).toISOString();
      const app = scene.app('web');
      await scene.time.settled(app.leasehold.election('x').acquire());
      await scene.advance('20s');
      app.crash();
      const finishedAt = new Date(scene.serverClock.wall()).toISOString();
      const terminated = {
        containerID: 'containerd://1',
        exitCode: 137,
        reason: 'OOMKilled',
        startedAt,
        finishedAt,
      };
      scene.setPodStatus('web', { containerStatuses: [{ name: 'main', state: { terminated } }] });
      await scene.advance('50s');
      expect([scene.lease('x').spec?.holderIdentity, lists]).toEqual(['', 0]);
      await scene.advance('40s');
      expect(scene.problems).toMatchObject([
        { state: 'no leader', sentence: expect.stringContaining('Pod web crashes') as string },
      ]);
      expect(JSON.stringify((await scene.page(must(scene.problems[0]))).advice)).toContain(
        'kubectl describe pod/web',
      );
      await scene.time.settled(scene.app('web').leasehold.election('x').acquire());
      await scene.advance('2s');
      expect(scene.problems).toMatchObject([{ state: 'resolved' }]);
    },
  );

  it('lists Pods once for an election that was used long ago', { tags: 'long' }, async () => {
    const term = await scene.time.settled(scene.app('web').leasehold.election('x').acquire());
    await scene.time.settled(term.resign());
    await scene.advance('20m');
    await scene.open();
    await scene.advance('15m');
    expect([scene.problems, lists]).toEqual([[], 1]);
  });
});

describe("the dashboard's lists of Pods", () => {
  const CRASHING = {
    metadata: { namespace: 'ns', name: 'web', uid: 'uid', creationTimestamp: ago(9_000) },
    spec: { containers: [{ name: 'main' }] },
  };

  /** The minutes in which Pods are listed, if the election becomes vacant at each of `vacantFrom`. */
  async function listedAt(
    pods: readonly object[] | 'fail',
    vacantFrom: number[],
    reloadAt: number[] = [],
  ): Promise<number[]> {
    const minutes: number[] = [];
    let minute = 0;
    const request = () => {
      minutes.push(minute);
      const body = { metadata: { resourceVersion: '1' }, items: pods };
      return Promise.resolve(pods === 'fail' ? noResponse(new Error('down')) : done(body, AT));
    };
    const cache = new ElectionPodCache({ request } as unknown as Requests);
    for (; minute <= 30; minute += 0.25) {
      const ended = ago(-60 * must(vacantFrom.findLast((from) => from <= minute)));
      const note = { v: 1, term: 0, leader: 'web', ended, reason: 'ended' };
      const annotations = { [LAST_TERM_ANNOTATION]: JSON.stringify(note) };
      const facts = factsOf(lease('x', { annotations }, { leaseTransitions: 0 }));
      if (reloadAt.includes(minute)) cache.invalidate();
      await cache.refresh(new Snapshot([facts], AT + minute * 60_000));
    }
    return minutes;
  }

  it('become rarer as a vacancy lasts', async () => {
    expect(await listedAt([], [0])).toEqual([1.25, 2.75, 5.75, 11.75, 23.75]);
  });

  it('start again for a new vacancy', async () => {
    expect(await listedAt([], [-600, 26])).toEqual([0, 27.25, 28.75]);
  });

  it('are repeated when the page is loaded, but at most once a minute', async () => {
    expect(await listedAt([], [-600], [10, 10.5, 20])).toEqual([0, 10, 20]);
  });

  it('are repeated every five minutes while they fail, or show a problem', async () => {
    for (const pods of ['fail' as const, [CRASHING]])
      expect(await listedAt(pods, [-600])).toEqual([0, 5, 10, 15, 20, 25, 30]);
  });
});
