import { beforeEach, describe, expect, it } from 'vitest';
import { ServerMetrics } from '../../../src/cli/commands/server/metrics.ts';
import { SidecarMetrics } from '../../../src/sidecar/metrics.ts';
import { noResponse, type Outcome } from '../../../src/kube/outcome.ts';
import { Metrics } from '../../../src/operator/metrics/metrics.ts';
import { readPage } from '../../../harness/docs/tables.ts';
import { refused } from '../sim/world/responses.ts';
import { OperatorWorld, type TestOperator, intercept } from './operator-world.ts';

const STUCK_CHECK_MS = 16_000;
/** How long a queue must make no progress before the operator reports it as stuck: 20 times the TTL of 15 s. */
const STUCK_MS = 300_000;
const SWEEP_MS = 331_000;

let world: OperatorWorld;
let leader: TestOperator;

beforeEach(() => {
  world = new OperatorWorld();
  leader = world.leader();
});

describe("the metrics of the operator's state", () => {
  const readMetrics = async ({ host, operator } = leader): Promise<(series: string) => number> => {
    const metrics = new Metrics(host);
    metrics.observe(operator);
    const text = await metrics.registry.metrics();
    return (series) => {
      const line = text.split('\n').find((one) => one.startsWith(`${series} `));
      return Number(line?.slice(series.length + 1));
    };
  };

  it('count stuck queues by the state of the lock', async () => {
    await world.holderAndWaiter(STUCK_MS + STUCK_CHECK_MS);
    const value = await readMetrics();
    expect(
      value('leasehold_stuck_waiters{namespace="default",lock_namespace="default",lock="held"}'),
    ).toBe(1);
  });

  it('report how long the most overdue job has been late, and follow changes of the job Leases', async () => {
    const minutesAgo = (minutes: number): string =>
      new Date(leader.host.wall() - minutes * 60_000).toISOString();
    const job = (name: string, last: string): object => {
      const annotations = {
        'schedule.leasehold.dev/plan': '{"v":1,"everyMs":1000,"atMostMs":1000,"atLeastMs":0}',
        'schedule.leasehold.dev/last': `{"v":1,"tick":"${last}","began":"${last}","process":"a","session":"a","outcome":"done"}`,
      };
      return { metadata: { name, labels: { 'leasehold.dev/role': 'state' }, annotations } };
    };
    const late = async (): Promise<number> => {
      await world.time.advance(10);
      const value = await readMetrics();
      const labels = 'namespace="default",lock_namespace="default",trouble="late"';
      return Math.round(value(`leasehold_job_trouble_seconds{${labels}}`) / 60);
    };
    await world.createLease(job('a', minutesAgo(30)));
    await world.createLease(job('b', minutesAgo(50)));
    await world.createLease(job('c', minutesAgo(0)));
    expect(await late()).toBe(50);
    await world.deleteLease('b');
    expect(await late()).toBe(30);
    // Make the Lease `c` unparsable, and turn `a` into a Lease that is not a job.
    await world.patchLease('c', job('c', 'garbled'));
    await world.patchLease('a', {
      metadata: { annotations: { 'schedule.leasehold.dev/plan': null } },
    });
    expect(await late()).toBeNaN();
    await world.time.advance(600_000);
    expect(await late()).toBe(10);
    expect(leader.operator.cache.locks.size).toBe(0);
  });

  it("initialize a namespace's wait histogram to 0 before the first wait ends", async () => {
    const metrics = new Metrics(leader.host);
    metrics.observe(leader.operator);
    const { holder, next } = await world.holderAndWaiter();
    const count = 'leasehold_lock_wait_seconds_count{namespace="default",lock_namespace="default"}';
    expect(await metrics.registry.metrics()).toContain(`${count} 0\n`);
    await world.time.settled(holder.leasehold.close());
    await world.time.settled(next);
    await world.time.advance(10);
    expect(await metrics.registry.metrics()).toContain(`${count} 1\n`);
  });

  it('report the age of the oldest session, and when the garbage collector last listed the sessions', async () => {
    const [silent, live] = [await world.pod('silent'), await world.pod('live')];
    for (const { leasehold, name } of [silent, live]) {
      await world.time.settled(leasehold.lock(name).acquire());
    }
    world.crash(silent);
    await world.time.advance(SWEEP_MS);
    const value = await readMetrics();
    expect(value('leasehold_sessions{state="live"}')).toBe(1);
    expect(value('leasehold_sessions{state="silent"}')).toBe(1);
    expect(value('leasehold_oldest_session_age_seconds')).toBeGreaterThan(200);
    const sweptAgo = leader.host.wall() / 1_000 - value('leasehold_sweep_timestamp_seconds');
    expect(sweptAgo).toBeGreaterThanOrEqual(0);
    expect(sweptAgo).toBeLessThan(SWEEP_MS / 1_000);
  });

  it('report when each watch last received data, and count interruptions', async () => {
    const resources = ['pods', 'leases'];
    const at = (value: (series: string) => number): number[] =>
      resources.map((resource) => {
        return value(`leasehold_watch_heard_timestamp_seconds{resource="${resource}"}`);
      });
    const first = await readMetrics();
    expect(Math.min(...at(first))).toBeGreaterThan(0);
    leader.requests.breakWatches();
    await world.time.advance(140_000);
    const then = await readMetrics();
    for (const resource of resources) {
      expect(then(`leasehold_watch_lists_total{resource="${resource}"}`)).toBe(1);
      expect(then(`leasehold_watch_interruptions_total{resource="${resource}"}`)).toBe(1);
    }
    // No Pod or Lease has changed, but the timestamps still advance. The API server ends each watch regularly, and the
    // end of a watch counts as activity.
    expect(Math.min(...at(then))).toBeGreaterThan(Math.max(...at(first)));
  });

  it('count no watch interruptions in an idle cluster', async () => {
    const { host, reports } = leader;
    const before = reports.length;
    await world.time.advance(3_600_000);
    const value = await readMetrics();
    for (const resource of ['pods', 'leases']) {
      expect(value(`leasehold_watch_lists_total{resource="${resource}"}`)).toBe(1);
      expect(value(`leasehold_watch_interruptions_total{resource="${resource}"}`)).toBe(0);
      const heardAt = value(`leasehold_watch_heard_timestamp_seconds{resource="${resource}"}`);
      expect(host.wall() / 1_000 - heardAt).toBeLessThan(130);
    }
    expect(reports).toHaveLength(before);
  });

  it('still report recent watch activity if one of the watched namespaces was deleted', async () => {
    const some = world.operator({ namespaces: ['default', 'gone'] });
    await world.time.advance(10);
    const { requests, host, reports } = some;
    const open = requests.openWatch.bind(requests);
    const forbidden = refused(403, 'Forbidden', 'its RoleBinding is gone');
    const isGone = (path: string): boolean => path.includes('/namespaces/gone/');
    intercept(requests, async (request, send) => (isGone(request.path) ? forbidden : send()));
    requests.openWatch = async (path, ...rest) => (isGone(path) ? forbidden : open(path, ...rest));
    requests.breakWatches();
    await world.time.advance(3_600_000);
    const value = await readMetrics(some);
    for (const resource of ['pods', 'leases']) {
      const heardAt = value(`leasehold_watch_heard_timestamp_seconds{resource="${resource}"}`);
      expect(host.wall() / 1_000 - heardAt).toBeLessThan(130);
    }
    // The alert on operator failures fires at 360 failures per hour. A deleted namespace must cause fewer than 180.
    expect(reports.length).toBeLessThan(180);
  });
});

it('the metrics of work queues and reconciles count a failure and its retry, by controller', async () => {
  const metrics = new Metrics(leader.host);
  metrics.observe(leader.operator);
  const { holder } = await world.holderAndWaiter();
  const response = Promise.withResolvers<Outcome<never>>();
  const responses = [response.promise];
  intercept(leader.requests, ({ path }, send) =>
    path === '/api/v1/namespaces/default' ? (responses.pop() ?? send()) : send(),
  );
  const labels = '{name="terms",controller="terms"}';
  const expectSeries = async (...series: string[]): Promise<void> => {
    expect((await metrics.registry.metrics()).split('\n')).toEqual(expect.arrayContaining(series));
  };
  await world.die(holder);
  await world.die(await world.pod('second'));
  await world.time.advance(2_000);
  await expectSeries(
    `workqueue_depth${labels} 1`,
    `workqueue_adds_total${labels} 2`,
    'controller_runtime_active_workers{controller="terms"} 1',
    'controller_runtime_reconcile_errors_total{controller="terms"} 0',
  );
  response.resolve(noResponse(new Error('timeout')));
  await world.time.advance(1_000);
  await expectSeries(
    `workqueue_depth${labels} 0`,
    `workqueue_retries_total${labels} 1`,
    `workqueue_queue_duration_seconds_count${labels} 3`,
    'workqueue_queue_duration_seconds_bucket{le="1",name="terms",controller="terms"} 2',
    'controller_runtime_active_workers{controller="terms"} 0',
    'controller_runtime_reconcile_total{controller="terms",result="error"} 1',
    'controller_runtime_reconcile_total{controller="terms",result="success"} 2',
    'controller_runtime_reconcile_errors_total{controller="terms"} 1',
    'controller_runtime_reconcile_time_seconds_bucket{le="1",controller="terms"} 2',
    'controller_runtime_reconcile_time_seconds_count{controller="terms"} 3',
  );
});

it('docs/reference/telemetry.md lists exactly the metrics and labels of the operator, lock servers and sidecars', () => {
  const metrics = new Metrics(leader.host);
  metrics.observe(leader.operator);
  const described = [metrics, new ServerMetrics('orders'), new SidecarMetrics(0)].flatMap(
    ({ registry }) =>
      registry.getMetricsAsArray().map((metric) => {
        const { name, labelNames = [] } = metric as { name: string; labelNames?: string[] };
        return labelNames.length === 0 ? name : `${name} (${labelNames.join(', ')})`;
      }),
  );
  const documented = readPage('docs/reference/telemetry.md').matchAll(
    /^\| `((?:leasehold|workqueue|controller_runtime)_\w+)`( \(.*?\))? +\|/gm,
  );
  expect([...documented].map(([, name = '', labels = '']) => name + labels).toSorted()).toEqual(
    described.filter((name) => !/^(process|nodejs)_/.test(name)).toSorted(),
  );
});
