import { beforeEach, describe, expect, it } from 'vitest';
import { seemsRestarted } from '../../../src/diagnosis/holder/restart.ts';
import type { LockProblem } from '../../../src/diagnosis/locks/lock-problem.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { blockingSessions } from '../../../src/inspect/observe-lock.ts';
import { readRestarts } from '../../../src/inspect/restarts.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { readSession } from '../../../src/session/liveness/session-state.ts';
import { revoke } from '../../../src/session/revoke.ts';
import { MINUTE, must } from '../support/world/helpers.ts';
import { OperatorWorld, seconds, type TestPod } from '../operator/operator-world.ts';

describe('a holder with a TTL of an hour, in a cluster without the operator', () => {
  /** A live process renews within this time. */
  const RENEWAL_MS = 27 * MINUTE;
  const PROBABLE = 'web holds lock x, and has probably ended: its container was restarted';
  const PROVEN = 'web holds lock x, and has ended: its container was restarted';

  let world: OperatorWorld;
  let holder: TestPod;
  let viewer: TestPod;
  let isGranted: boolean;
  let run: { readonly number: number; readonly startedAt: string };

  const now = (): string => seconds(viewer.host.wall());

  beforeEach(async () => {
    world = new OperatorWorld();
    viewer = world.process('viewer', '');
    run = { number: 0, startedAt: now() };
    await world.time.advance(1_000);
    holder = world.process('web', (await world.pod('web')).uid, 'main', 3_600);
    await world.time.settled(holder.leasehold.lock('x').acquire());
    isGranted = false;
    const waiter = world.process('waiter', '', undefined, 3_600).leasehold;
    void waiter
      .lock('x')
      .acquire()
      .then(() => (isGranted = true));
    await world.time.advance(MINUTE);
  });

  /** Reports that the current run of the container has ended, and that the next one runs or is backing off. */
  async function restart(next: 'running' | 'waiting', exit: object = {}): Promise<void> {
    const terminated = {
      containerID: `containerd://${run.number}`,
      exitCode: 1,
      reason: 'Error',
      startedAt: run.startedAt,
      finishedAt: now(),
      ...exit,
    };
    run = { number: run.number + 1, startedAt: now() };
    const state =
      next === 'running'
        ? { running: { startedAt: now() } }
        : { waiting: { reason: 'CrashLoopBackOff' } };
    const status = { ...world.containerStatus(state), lastState: { terminated } };
    await world.status(holder, { containerStatuses: [status] });
    await world.time.advance(10_000);
  }

  async function diagnose(): Promise<LockProblem> {
    const { requests } = viewer;
    const { snapshot } = await listSnapshot(requests, viewer.host, { namespace: 'default' });
    const restarts = await readRestarts(requests, blockingSessions(snapshot));
    const lock = must(snapshot.lockNamed('default', 'x'));
    return must(new Diagnosis(snapshot, restarts).ofLock(lock)[0]);
  }

  async function expectWarningAndCure(cause: string): Promise<void> {
    const problem = await diagnose();
    const { name } = world.sessionOf('web');
    expect(problem).toMatchObject({
      kind: 'session-restarted',
      severity: 'warning',
      cause: `${cause}; 1 waiter is queued`,
      remedy: [
        {
          command: [
            'leasehold',
            'revoke',
            name,
            ...(cause === PROVEN ? ['--now'] : []),
            '-n',
            'default',
          ],
        },
      ],
    });
    expect(isGranted).toBe(false);
    const context = { api: leaseApi(viewer.requests, 'default', 1_000), clock: viewer.host };
    const session = await readSession(context, name);
    if ('lease' in session) await world.time.settled(revoke(context, session, false));
    await world.time.advance(2_000);
    expect(isGranted).toBe(true);
  }

  describe.each(['running', 'waiting'] as const)('whose next container is %s', (next) => {
    it('has probably ended after one crash', async () => {
      world.crash(holder);
      await restart(next);
      await expectWarningAndCure(PROBABLE);
    });

    it.each([1, 255])('has ended after exit code %i and a missed renewal', async (exitCode) => {
      world.crash(holder);
      await restart(next, { exitCode });
      await world.time.advance(RENEWAL_MS);
      await expectWarningAndCure(PROVEN);
    });

    it('has only probably ended in a crash loop, whose status lacks the first run', async () => {
      world.crash(holder);
      for (const state of ['running', 'running', next] as const) await restart(state);
      await world.time.advance(RENEWAL_MS);
      await expectWarningAndCure(PROBABLE);
    });

    it.each(['Error', 'Unknown'])(
      'counts as alive before and after its next renewal, if exit code 255 has the reason %s',
      async (reason) => {
        await restart(next, { exitCode: 255, reason });
        expect((await diagnose()).kind).toBe('held-long');
        await world.time.advance(RENEWAL_MS);
        expect((await diagnose()).kind).toBe('held-long');
      },
    );

    it('counts as alive once it has renewed, even if the status no longer shows the 255', async () => {
      await restart('running', { exitCode: 255 });
      await restart(next);
      await world.time.advance(RENEWAL_MS);
      expect((await diagnose()).kind).toBe('held-long');
    });
  });

  it('counts as alive if it renews between the list of Leases and the read of its Pod', async () => {
    await restart('running');
    const { snapshot } = await listSnapshot(viewer.requests, viewer.host, { namespace: 'default' });
    const sessions = blockingSessions(snapshot);
    expect([...(await readRestarts(viewer.requests, sessions)).values()]).toEqual(['probable']);
    await world.time.advance(RENEWAL_MS);
    expect((await readRestarts(viewer.requests, sessions)).size).toBe(0);
  });
});

describe('seemsRestarted', () => {
  const BEGAN = Date.parse('2026-01-01T00:00:00Z');
  const session = (container?: string) => ({ container, startedAt: BEGAN, renewedAt: BEGAN });

  /** @param starts - for each container, the seconds from the start of the session to that of its current run */
  function pod(starts: Record<string, number>, field = 'containerStatuses'): { status: object } {
    const statuses = Object.entries(starts).map(([name, after]) => ({
      name,
      restartCount: 1,
      state: { running: { startedAt: seconds(BEGAN + after * 1_000) } },
    }));
    return { status: { [field]: statuses } };
  }

  it("considers only the session's container, and tolerates 2 s of clock skew", () => {
    expect(seemsRestarted(pod({ app: 3, proxy: -5 }), session('app'))).toBe(true);
    expect(seemsRestarted(pod({ app: 3 }, 'initContainerStatuses'), session('app'))).toBe(true);
    expect(seemsRestarted(pod({ app: -5, proxy: 3 }), session('app'))).toBe(false);
    expect(seemsRestarted(pod({ app: 2 }), session('app'))).toBe(false);
    expect(seemsRestarted(pod({}), session('app'))).toBe(false);
  });

  it('requires all containers to have restarted if the session names none', () => {
    expect(seemsRestarted(pod({ app: 70, proxy: 70 }), session())).toBe(true);
    expect(seemsRestarted(pod({ app: 70, proxy: -5 }), session())).toBe(false);
    expect(seemsRestarted(pod({}), session())).toBe(false);
  });

  it("is false for a container's first run, however far the node's clock is ahead", () => {
    const first = {
      name: 'app',
      restartCount: 0,
      state: { running: { startedAt: seconds(BEGAN + 30_000) } },
    };
    expect(seemsRestarted({ status: { containerStatuses: [first] } }, session('app'))).toBe(false);
  });

  it('counts a native sidecar among the containers of a session that names none', () => {
    const withSidecar = (agent: number) => ({
      spec: { initContainers: [{ name: 'agent', restartPolicy: 'Always' }] },
      status: { ...pod({ app: 70 }).status, ...pod({ agent }, 'initContainerStatuses').status },
    });
    expect(seemsRestarted(withSidecar(-5), session())).toBe(false);
    expect(seemsRestarted(withSidecar(70), session())).toBe(true);
  });

  it.each(['*', '?'])('is false for the container %s, whose users may still work', (container) => {
    expect(seemsRestarted(pod({ app: 70, sidecar: 70 }), session(container))).toBe(false);
  });
});
