import { beforeEach, describe, expect, it } from 'vitest';
import { checkStuck } from '../../../src/admin/commands/doctor/check-stuck.ts';
import { description } from '../../../src/admin/commands/describe/description.ts';
import { reservationIdentity } from '../../../src/admin/commands/reserve/identity.ts';
import { reserve } from '../../../src/admin/commands/reserve/reserve.ts';
import { ClientCore } from '../../../src/client/client-core.ts';
import { actionOn } from '../../../src/dashboard/server/actions.ts';
import { Dashboard } from '../../../src/dashboard/server/dashboard.ts';
import type {
  Action,
  Page,
  Problem,
  RepairOutcome,
  RepairPrompt,
} from '../../../src/dashboard/shared/messages.ts';
import { applyUpdate, type Rows } from '../../../src/dashboard/web/shown-rows.ts';
import { stateInView } from '../../../src/diagnosis/holder/state.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { readRestarts } from '../../../src/inspect/restarts.ts';
import type { Cluster } from '../../../src/kube/cluster.ts';
import { leaseApi } from '../../../src/kube/lease/lease-api.ts';
import { leaseName } from '../../../src/protocol/lease-name.ts';
import { microTime, VOID_ANNOTATION } from '../../../src/protocol/lease.ts';
import { productionDeps } from '../../../src/util/deps.ts';
import { OperatorWorld, seconds, type TestPod } from '../operator/operator-world.ts';
import { listed } from '../support/leases.ts';
import { MINUTE, must } from '../support/world/helpers.ts';

const TTL_SECONDS = 300;
/** After this time, a killed process has missed a renewal, but its locks are still valid. */
const SILENT_MS = 140_000;
const LOCK = { namespace: 'default', lease: 'x' };

let world: OperatorWorld;
let viewer: TestPod;
let holder: TestPod;
let startedAt: string;
/** One dashboard stays open during a test, as in a browser that never reloads. */
let dashboard: Dashboard;
let rows: Rows;
let problems: readonly Problem[];

beforeEach(async () => {
  world = new OperatorWorld();
  viewer = world.process('viewer', '');
  startedAt = seconds(viewer.host.wall());
  await world.time.advance(1_000);
  holder = world.process('web', (await world.pod('web')).uid, 'main', TTL_SECONDS);
  const access = { source: 'test', server: 'https://test' };
  const cluster = { transport: viewer.requests, clock: viewer.host, namespace: 'default', access };
  const stop = new AbortController();
  const opened = await world.time.settled(
    Dashboard.open(cluster as unknown as Cluster, { namespace: 'default' }, stop.signal),
  );
  ({ dashboard } = opened);
  [rows, problems] = [new Map(), []];
  dashboard.stream((message) => {
    if (message.update) rows = applyUpdate(rows, message.update);
    problems = message.problems ?? problems;
  });
  return async () => {
    stop.abort();
    await world.time.settled(opened.running);
  };
});

function request<Result>(path: string, body?: object): Promise<Result> {
  const method = body ? 'POST' : 'GET';
  return world.time.settled(dashboard.handle({ method, path, body })) as Promise<Result>;
}

const readPage = (): Promise<Page> => request<Page>('/pages/lock/default/x');
const openDialog = (action: Action): Promise<RepairPrompt> => request('/repairs', { action });
const confirm = ({ id = '' }: RepairPrompt): Promise<RepairOutcome> =>
  request(`/repairs/${id}`, { isYes: true });
const lockProblem = (): Problem | undefined => problems.find(({ kind }) => kind === 'lock');
const revocation = (): Action =>
  actionOn('revoke', { ...LOCK, lease: world.sessionOf('web').name });

async function take(): Promise<RepairPrompt> {
  return openDialog(must((await readPage()).actions.find(({ repair }) => repair === 'take')));
}

async function acquire(options = {}) {
  return world.time.settled(holder.leasehold.lock('x', options).acquire());
}

function wait(name: string, options = {}) {
  const waiting = world
    .process(name, '', undefined, TTL_SECONDS)
    .leasehold.lock('x')
    .acquire(options);
  waiting.catch(() => undefined);
  return waiting;
}

async function patchSession(spec: { holderIdentity?: string; renewTime?: string }): Promise<void> {
  const { name, uid } = world.sessionOf('web');
  await leaseApi(viewer.requests, 'default', 1_000).patch(name, { metadata: { uid }, spec });
}

const renew = (): Promise<void> => patchSession({ renewTime: microTime(viewer.host.wall()) });

async function restart(): Promise<void> {
  world.crash(holder);
  const finishedAt = seconds(viewer.host.wall());
  const terminated = {
    containerID: 'containerd://0',
    exitCode: 1,
    reason: 'Error',
    startedAt,
    finishedAt,
  };
  const running = world.containerStatus({ running: { startedAt: finishedAt } });
  await world.status(holder, { containerStatuses: [{ ...running, lastState: { terminated } }] });
}

/** What each surface says about the holder of the lock now. */
async function surfaces() {
  await readPage();
  await world.time.advance(2_000);
  const { requests, host } = viewer;
  const { snapshot } = await listSnapshot(requests, host, { namespace: 'default' });
  const facts = must(snapshot.lockNamed('default', 'x'));
  const restarts = await readRestarts(
    requests,
    snapshot.facts.filter((one) => one.kind === 'session'),
  );
  const context = {
    nodes: new Map(),
    events: [],
    at: snapshot.at,
    problems: new Diagnosis(snapshot, restarts).of(facts),
  };
  const page = await readPage();
  const entry = must(page.view?.kind === 'Lock' ? page.view.holders[0] : undefined);
  const dialog = await take();
  return {
    ls: must(listed(snapshot, 'lock')[1]).split(/ +/)[2],
    status: (await world.time.settled(viewer.leasehold.lock('x').status())).state,
    describe: [...description(snapshot.view(facts), context, 1_000)].join('\n'),
    doctor: checkStuck(snapshot, false, restarts)
      .map(({ message }) => message)
      .join('\n'),
    row: rows.get('lock/default/x')?.state,
    problem: lockProblem()?.sentence,
    holder: stateInView(entry, page.restarts[entry.session]),
    advice: JSON.stringify(page.advice),
    dialog: dialog.said.join(' '),
    risk: dialog.risk?.tone,
  };
}

interface Case {
  readonly holder: string;
  /** The word of `ls`, `describe` and `status()`, and that of the dashboard if it differs. */
  readonly state: readonly [string, string?];
  /** The diagnosis, which all surfaces with sentences must have. */
  readonly says: string;
  readonly risk: string;
  readonly reach: () => Promise<unknown>;
}

const killFor = (ms: number) => () => {
  world.crash(holder);
  return world.time.advance(ms);
};

const CASES: Readonly<Record<string, Case>> = {
  'has missed a renewal': {
    holder: 'silent',
    state: ['silent'],
    says: 'has probably ended: it last renewed',
    risk: 'bad',
    reach: killFor(SILENT_MS),
  },
  'has let its locks expire': {
    holder: 'silent',
    state: ['silent'],
    says: 'has probably ended: it last renewed',
    risk: 'quiet',
    reach: killFor(250_000),
  },
  'has a restarted container': {
    holder: 'restarted',
    state: ['held'],
    says: 'has probably ended: its container was restarted',
    risk: 'bad',
    reach: () => restart().then(() => world.time.advance(20_000)),
  },
  'is proven dead': {
    holder: 'restarted',
    state: ['silent'],
    says: 'has ended: its container was restarted',
    risk: 'quiet',
    reach: () => restart().then(() => world.time.advance(SILENT_MS)),
  },
  'has lost its session': {
    holder: 'missing',
    state: ['missing'],
    says: 'its session is missing',
    risk: 'warn',
    reach: async () => {
      world.crash(holder);
      const path = `/apis/coordination.k8s.io/v1/namespaces/default/leases/${world.sessionOf('web').name}`;
      await viewer.requests.request({ method: 'DELETE', path });
    },
  },
};

/** A waiter would take the lock from these at once. */
const UNAWAITED: Readonly<Record<string, Case>> = {
  'is overdue': {
    holder: 'overdue',
    state: ['overdue'],
    says: 'has probably ended: it last renewed',
    risk: 'quiet',
    reach: killFor(6 * MINUTE),
  },
  'has abandoned its request': {
    holder: 'abandoned',
    state: ['void', 'abandoned'],
    says: 'has abandoned that lock request',
    risk: 'quiet',
    reach: async () => {
      const { view } = await readPage();
      const { attempt } = must(view?.kind === 'Lock' ? view.holders[0] : undefined);
      const { name, uid } = world.sessionOf('web');
      const metadata = { uid, annotations: { [VOID_ANNOTATION]: attempt } };
      world.crash(holder);
      await leaseApi(viewer.requests, 'default', 1_000).patch(name, { metadata });
    },
  },
  'was revoked': {
    holder: 'revoked',
    state: ['blank', 'revoked'],
    says: 'its session was revoked',
    risk: 'warn',
    reach: async () => {
      world.crash(holder);
      await patchSession({ holderIdentity: '' });
    },
  },
};

describe.each([
  ['with', CASES],
  ['without', { ...CASES, ...UNAWAITED }],
])('%s a waiter, all surfaces agree on a holder that', (which, cases) => {
  it.each(Object.entries(cases))(
    '%s',
    async (name, { state: [state, word = state], says, risk, ...expected }) => {
      await acquire();
      if (which === 'with') void wait('next');
      await world.time.advance(MINUTE);
      const before = await surfaces();
      expect(before).toMatchObject({
        ls: 'held',
        status: 'held',
        row: 'held',
        holder: 'live',
        problem: undefined,
        risk: 'bad',
      });
      expect(before.dialog).toContain('The holder is alive');
      expect(before.describe + before.doctor + before.advice).not.toContain(says);

      await expected.reach();
      const now = await surfaces();
      expect(now).toMatchObject({
        ls: state,
        status: state,
        row: word,
        holder: expected.holder,
        risk,
      });
      expect(now.describe).toMatch(new RegExp(`^State +${state}$`, 'm'));
      const sentences = [now.describe, now.advice, now.dialog];
      if (which === 'with') sentences.push(now.doctor, now.problem ?? '');
      for (const text of sentences) expect(text).toContain(says);
      for (const text of [now.describe, now.advice])
        expect(text.includes('--now')).toBe(name === 'is proven dead');
    },
  );
});

it.each(['with', 'without'])(
  '%s a waiter, all surfaces agree on a reservation, which nobody renews',
  async (which) => {
    const deps = productionDeps(holder.host, () => undefined);
    const identity = reservationIdentity('alice', undefined);
    const settings = { namespace: 'default', identity, ttl: TTL_SECONDS };
    const { context } = new ClientCore(holder.requests, deps, settings, () => undefined);
    await world.time.settled(reserve(context, { name: leaseName('x'), owner: 'alice' }));
    if (which === 'with') void wait('next');
    await killFor(6 * MINUTE)();
    const now = await surfaces();
    expect(now).toMatchObject({
      ls: 'reserved',
      status: 'reserved',
      row: 'reserved',
      holder: 'live',
      risk: 'bad',
    });
    expect(now.describe).toMatch(/^State +reserved$/m);
    for (const text of [now.describe, now.advice, now.dialog]) {
      expect(text).toContain('alice');
      expect(text).toContain('leasehold unreserve x --owner alice');
      expect(text).not.toContain('has probably ended');
    }
  },
);

describe('a problem counts as resolved', () => {
  it('only once a frozen holder has lost the lock, and has its button until then', async () => {
    await acquire();
    let isGranted = false;
    void wait('next').then(() => (isGranted = true));
    await killFor(SILENT_MS)();
    const seen = new Set<string>();
    for (let step = 0; step < 159; step += 1) {
      seen.add(`${String(lockProblem()?.state)} ${String(lockProblem()?.action?.repair)}`);
      await world.time.advance(1_000);
    }
    expect([isGranted, ...seen]).toEqual([false, 'deserted revoke']);
    await world.time.advance(10_000);
    expect(lockProblem()).toMatchObject({ state: 'resolved', sentence: 'next holds it.' });
  });

  it('when a silent holder renews again', async () => {
    await acquire();
    void wait('next');
    await killFor(SILENT_MS)();
    await renew();
    await world.time.advance(2_000);
    expect(lockProblem()).toMatchObject({ state: 'resolved', sentence: 'web holds it.' });
  });

  it.each([
    ['killed', 'deserted', 200_000],
    ['live', 'held long', 101 * MINUTE],
  ])('not when the waiter behind a %s holder gives up', async (which, state, timeout) => {
    await acquire();
    void wait('next', { timeout });
    if (which === 'killed') world.crash(holder);
    await world.time.advance(timeout - 1_000);
    expect(lockProblem()?.state).toBe(state);
    await world.time.advance(5_000);
    expect(problems).toEqual([]);
  });
});

it('a handover is no problem, however long the other waiters have waited', async () => {
  const held = await acquire();
  void wait('second');
  void wait('third');
  await world.time.advance(MINUTE);
  expect((await surfaces()).advice).toContain('has not moved');
  await world.time.settled(held.release());
  expect(await surfaces()).toMatchObject({ advice: '[]', problem: undefined });
});

describe('the dialog to free the locks of a process', () => {
  it('opens without watching the session, agrees with the page, and frees the lock', async () => {
    await acquire();
    const next = wait('next');
    await killFor(SILENT_MS)();
    const began = viewer.host.now();
    const dialog = await openDialog(must(lockProblem()?.action));
    expect(viewer.host.now() - began).toBeLessThan(1_000);
    expect(dialog).toMatchObject({
      risk: { tone: 'bad' },
      said: [expect.stringContaining('has probably ended'), expect.stringContaining('for another')],
    });
    expect((await confirm(dialog)).isDone).toBe(true);
    expect((await world.time.settled(next)).valid).toBe(true);
  });

  it('changes nothing if the process renews before the confirmation', async () => {
    await acquire();
    await killFor(SILENT_MS)();
    const dialog = await openDialog(revocation());
    await renew();
    expect(await confirm(dialog)).toMatchObject({
      isDone: false,
      said: [expect.stringContaining('has resumed renewing')],
    });
  });
});

it('a lockDelay counts down on the page, and the dialog warns that a forced release skips it', async () => {
  await acquire({ lockDelay: '10m' });
  void wait('next');
  await killFor(6 * MINUTE)();
  expect(lockProblem()?.sentence).toMatch(/was revoked .* within about 9m/);
  await world.time.advance(2 * MINUTE);
  expect(lockProblem()?.sentence).toMatch(/within about 7m/);
  const dialog = await take();
  expect(dialog.risk?.tone).toBe('bad');
  expect(dialog.said.at(-1)).toContain("This skips the holder's lockDelay of 10m");
  expect((await confirm(dialog)).isDone).toBe(true);
  await world.time.advance(1_000);
  expect((await readPage()).spans).toMatchObject([
    { who: 'next' },
    { ending: 'lost: taken by force' },
  ]);
});
