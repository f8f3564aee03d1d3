import { describe, expect, it, onTestFinished } from 'vitest';
import type { Outcome } from '../../../src/kube/outcome.ts';
import type { Requests } from '../../../src/kube/transport/requests.ts';
import { listSnapshot } from '../../../src/inspect/list.ts';
import { LiveView } from '../../../src/inspect/live-view.ts';
import type { Snapshot } from '../../../src/inspect/snapshot.ts';
import { ApiHandler } from '../../../src/testing/api-server/handler.ts';
import { TestProcess } from '../../../src/testing/test-process.ts';
import { DirectNetwork } from '../../../src/testing/virtual/direct-network.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { refused } from '../sim/world/responses.ts';

/**
 * Starts a process that holds a lock and leads an election. Also starts a `LiveView` that watches the lock and the
 * election. The test can inject faults into the view's connection.
 */
async function setUp(ttl: `${number}s` = '15s') {
  const time = new VirtualTime();
  const handler = new ApiHandler({
    clock: new VirtualHost(time),
    random: () => 0.5,
    tokenKey: 'test',
    initialResourceVersion: 1763596440927791001n,
  });
  const holder = new TestProcess(
    'holder',
    { handler, time, network: new DirectNetwork() },
    { ttl },
  );
  await time.settled(holder.leasehold.lock('invoices').acquire());
  await time.settled(holder.leasehold.election('mailer').acquire());
  const host = new VirtualHost(time);
  const direct = new DirectRequests(handler, host, handler.tokens.ofUser('admin'));
  const faults = { dropsEvents: false, response: undefined as Outcome<never> | undefined };
  const sent: string[] = [];
  const requests: Requests = {
    request(request) {
      if (request.path.endsWith('/pods')) return direct.request(request);
      sent.push(request.query?.fieldSelector === undefined ? 'list' : 'read');
      return faults.response ? Promise.resolve(faults.response) : direct.request(request);
    },
    async openWatch(...request) {
      const opened = faults.response ?? (await direct.openWatch(...request));
      if (opened.kind !== 'done') return opened;
      const { body } = opened;
      const read = body.read.bind(body);
      body.read = (onBytes, onEnd) => read((bytes) => faults.dropsEvents || onBytes(bytes), onEnd);
      return opened;
    },
    close: () => direct.close(),
  };
  const reported: string[] = [];
  const view = new LiveView(
    { requests, clock: host, random: () => 0.5 },
    { namespace: 'default' },
    {
      changed: ({ type }) => reported.push(type),
      listed: () => reported.push('listed'),
      stale: () => reported.push('stale'),
      resumed: () => reported.push('resumed'),
    },
  );
  const stop = new AbortController();
  const running = view.run(stop.signal);
  onTestFinished(async () => {
    stop.abort();
    await time.settled(running);
  });
  await time.advance(2_000);
  expect(reported.splice(0)).toEqual(['listed']);

  /**
   * Advances the time by `seconds`. Returns all distinct states that the view showed for the lock and the election
   * during that time.
   */
  const statesWithin = async (seconds: number): Promise<string[]> => {
    const states = new Set<string>();
    for (let step = 0; step < seconds * 4; step += 1) {
      await time.advance(250);
      for (const state of statesIn(view.snapshot())) states.add(state);
    }
    return [...states].sort();
  };
  return { time, host, handler, holder, requests, faults, sent, view, reported, statesWithin };
}

function statesIn(snapshot: Snapshot): string[] {
  return [...snapshot.views(snapshot.facts)].flatMap((view) => {
    if (view.kind === 'Election') return view.state;
    if (view.kind !== 'Lock' || view.name !== 'invoices') return [];
    return view.state === 'held' && view.holders[0]?.silentSeconds !== null ? 'silent' : view.state;
  });
}

const ALIVE = ['held', 'led'];

describe('a live view', () => {
  it('stays current, and sends no reads, while every process renews', async () => {
    const { statesWithin, reported, sent } = await setUp();
    expect(await statesWithin(120)).toEqual(ALIVE);
    expect(reported).toEqual([]);
    expect(sent).toEqual(['list']);
  });

  it('reports a crashed holder within the TTL plus two seconds, using only three reads', async () => {
    const { holder, statesWithin, reported, sent } = await setUp();
    holder.crash();
    expect(await statesWithin(17)).toEqual(['held', 'led', 'overdue', 'silent']);
    expect(await statesWithin(60)).toEqual(['overdue']);
    expect(reported.toSorted()).toEqual(['leader-overdue', 'session-overdue']);
    expect(sent.filter((one) => one === 'read')).toHaveLength(3);
  });

  it.for(['3s', '15s', '3600s'] as const)(
    'is marked stale, and reports no holder as dead, when its connection hangs (TTL %s)',
    { tags: 'long' },
    async (ttl) => {
      const { host, statesWithin, reported, view } = await setUp(ttl);
      host.cut = true;
      expect(await statesWithin(11)).toEqual(ALIVE);
      expect(reported).toEqual(['stale']);
      expect(await statesWithin(120)).toEqual(ALIVE);
      expect(view.staleSince).toBeLessThan(view.serverTime - 120_000);
      host.cut = false;
      expect(await statesWithin(60)).toEqual(ALIVE);
      expect(view.staleSince).toBeUndefined();
      expect(reported.filter((one) => one.endsWith('overdue'))).toEqual([]);
    },
  );

  it('relists, and reports no holder as dead, when its watches stay open but deliver no events', async () => {
    const { faults, statesWithin, reported } = await setUp();
    faults.dropsEvents = true;
    expect(await statesWithin(60)).toEqual(ALIVE);
    expect(new Set(reported)).toEqual(new Set(['stale', 'listed']));
  });

  it("reports no holder as dead after the viewer's machine wakes from sleep", async () => {
    const { time, host, statesWithin, reported, view } = await setUp();
    host.cut = true;
    host.pause();
    await time.advance(600_000);
    expect(statesIn(view.snapshot()).sort()).toEqual(ALIVE);
    host.cut = false;
    host.resume();
    expect(await statesWithin(30)).toEqual(ALIVE);
    expect(reported.filter((one) => one.endsWith('overdue'))).toEqual([]);
    expect(view.staleSince).toBeUndefined();
  });

  it('after a reconnect, reports a holder that crashed during the disconnection', async () => {
    const { host, holder, statesWithin, reported } = await setUp();
    host.cut = true;
    holder.crash();
    expect(await statesWithin(60)).toEqual(ALIVE);
    host.cut = false;
    await statesWithin(40);
    expect(await statesWithin(1)).toEqual(['overdue']);
    expect(reported).toContain('session-overdue');
  });

  it('recovers after the API server has responded with 403 for a while', async () => {
    const { faults, statesWithin, reported, view } = await setUp();
    faults.response = refused(403, 'Forbidden', 'no');
    expect(await statesWithin(8)).toEqual(ALIVE);
    expect(reported).toContain('stale');
    faults.response = undefined;
    expect(await statesWithin(20)).toEqual(ALIVE);
    expect(view.staleSince).toBeUndefined();
  });

  it('shows a 19-digit fencing token without rounding it', async () => {
    const { time, handler, holder, view } = await setUp();
    const semaphore = holder.leasehold.semaphore('gpu', { permits: 2 });
    await time.settled(semaphore.acquire());
    await time.settled(semaphore.acquire());
    await time.advance(1_000);
    const stored = JSON.stringify(handler.store.get('leases', 'default/gpu')?.metadata.annotations);
    const snapshot = view.snapshot();
    const lock = snapshot.lockNamed('default', 'gpu');
    const shown = lock && snapshot.view(lock).holders.map(({ fencingToken }) => fencingToken);
    expect(shown).toHaveLength(2);
    const tokens = stored.match(/(?<=fence=)\d{19}/g)?.map((one) => String(BigInt(one) * 65_536n));
    expect(shown?.toSorted()).toEqual(tokens?.sort());
  });
});

it('a filtered list omits a lock whose holder shuts down between the two LIST requests', async () => {
  const { time, host, holder, requests } = await setUp();
  const slow: Requests = {
    ...requests,
    async request<T>(request: Parameters<Requests['request']>[0]) {
      const outcome = await requests.request<T>(request);
      await holder.leasehold.close();
      return outcome;
    },
  };
  const scope = { namespace: 'default', selector: 'leasehold.dev/role=lock' };
  const { snapshot, chosen } = await time.settled(listSnapshot(slow, host, scope));
  expect([...snapshot.views(chosen)]).toEqual([]);
});
