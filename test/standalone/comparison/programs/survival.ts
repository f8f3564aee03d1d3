/** The table of crashes and rollouts, in a `TestCluster`. That has no operator and no silent failover. */
import type { Grant } from '../../sim/invariants/claims.ts';
import type { Driver } from '../../across-primitives/survival/drivers.ts';
import { Pod, type PodCluster, type Settings } from '../../across-primitives/survival/pod.ts';
import {
  replaceReplicas,
  startServer,
  STARTUP_MS,
  type Procedure,
} from '../../across-primitives/survival/rollout.ts';
import {
  bothWays,
  DEFAULT_TTL,
  faultTable,
  LONG_TTL,
  SETTINGS_TABLE,
  TTL_TABLE,
} from '../../across-primitives/survival/tables.ts';
import { inTestCluster, type Program, type Stage } from '../stage.ts';

const FAULTS = {
  'a crash': (holder: Pod) => holder.kill(),
  'a lost node': (holder: Pod) => holder.disconnect(),
  'a shutdown': (holder: Pod) => void holder.terminate(),
};

/** Asserts nothing: what goes wrong shows in the trace. */
class TracedCluster implements PodCluster {
  readonly time: PodCluster['time'];
  readonly untilAborted: PodCluster['untilAborted'];
  limit: number | undefined;
  readonly #stage: Stage;
  readonly #seen = new Set<string>();
  #pods = 0;

  constructor(stage: Stage) {
    const { build, cluster, clock, random } = stage;
    this.#stage = stage;
    this.untilAborted = build.library.untilAborted;
    this.time = {
      get now() {
        return clock.now();
      },
      advance: (ms) => cluster.advance(ms),
      settled: (promise) => cluster.settled(promise),
      // Without jitter, a process starts in the instant of another's release, and the order of microtasks decides.
      schedule: (ms, task) => clock.schedule(ms * (0.99 + 0.02 * random()), task),
    };
  }

  pod(role: string, settings: Settings): Promise<Pod> {
    const { build, cluster, trace } = this.#stage;
    const process = cluster.process(`${role}-${this.#pods++}`, { ttl: settings.ttl });
    const client = trace.wrap(role, process.leasehold);
    const pod = new Pod(this, settings, {
      role,
      client,
      events: process.events,
      isAlive: () => true,
      serve: (name, signal) =>
        trace.call(`${role}.serve`, build.server.serve(process.leasehold, name, { signal })),
      closeOnSignal: () => client.close(),
      kill: () => process.crash(),
      disconnect: () => process.disconnect(),
    });
    pod.continued = () => trace.note(`${role} makes progress`);
    return Promise.resolve(pod);
  }

  during(_: Grant, work: () => Promise<void>): Promise<void> {
    return work();
  }

  atMostOnce(what: string): void {
    if (this.#seen.has(what)) this.#stage.trace.violation('something occurs twice');
    this.#seen.add(what);
  }

  fail(): void {
    this.#stage.trace.count('a program fails');
  }
}

export function* survival(isFull: boolean): Iterable<Program> {
  for (const ttl of isFull ? [DEFAULT_TTL, LONG_TTL] : [DEFAULT_TTL])
    for (const isShortLived of [false, true]) {
      const suffix = `TTL ${ttl / 1_000} s, ${isShortLived ? 'short' : 'long'}-lived`;
      for (const [name, driver] of faultTable(ttl))
        for (const [fault, inject] of Object.entries(FAULTS)) {
          if (!isFull && isShortLived && fault !== 'a crash') continue;
          yield inTestCluster(`${name}: after ${fault}, ${suffix}`, (stage) =>
            afterFault(new TracedCluster(stage), driver, inject, { ttl }, isShortLived),
          );
        }
      if (!isFull && isShortLived) continue;
      for (const [name, driver, settings, procedure] of rollouts(ttl)) {
        yield inTestCluster(`${name}, ${suffix}`, async (stage) => {
          const cluster = new TracedCluster(stage);
          const environment = { ttl, isShortLived, hasOperator: false };
          await replaceReplicas(cluster, environment, driver, settings, procedure).catch(() =>
            cluster.fail(),
          );
          await cluster.time.advance(5_000);
        });
      }
    }
}

async function afterFault(
  cluster: PodCluster,
  driver: Driver,
  inject: (holder: Pod) => void,
  settings: Settings,
  isShortLived: boolean,
): Promise<void> {
  const { replica, holder: hold = replica, waiter: wait = replica } = driver;
  const { time } = cluster;
  await startServer(cluster, driver, settings);
  const holder = await cluster.pod('holder', settings);
  void holder.call(hold);
  await time.advance(25_000);
  if (!isShortLived) void (await cluster.pod('waiter', settings)).runLongLived(wait);
  await time.advance(STARTUP_MS);
  inject(holder);
  for (let round = 0; round < 2; round += 1) {
    await time.advance(settings.ttl);
    if (isShortLived) void (await cluster.pod('waiter', settings)).runShortLived(wait);
    await time.advance(settings.ttl);
  }
}

function* rollouts(
  ttl: number,
): Iterable<[string, Driver, readonly [Settings, Settings], Procedure | undefined]> {
  const other = { ttl: ttl === LONG_TTL ? DEFAULT_TTL : LONG_TTL };
  for (const [name, driver, procedure] of TTL_TABLE)
    yield [`${name}: in a rollout of the other TTL`, driver, [{ ttl }, other], procedure];
  for (const [name, driver, low, high, procedure] of SETTINGS_TABLE)
    for (const { title, settings } of bothWays(ttl, low, high))
      yield [`${name}: in ${title}`, driver, settings, procedure];
}
