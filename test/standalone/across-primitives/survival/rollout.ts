import type { LeaseholdErrorCode } from '../../../../src/util/errors.ts';
import type { Driver } from './drivers.ts';
import { STEP_MS, type Pod, type PodCluster, type Program, type Settings } from './pod.ts';

export const STARTUP_MS = 3_000;
export const ROLLOUT_STEP_MS = 4_000;

export interface Environment {
  readonly ttl: number;
  readonly hasOperator: boolean;
  readonly isShortLived: boolean;
}

export async function startServer(cluster: PodCluster, { server }: Driver, settings: Settings) {
  if (!server) return undefined;
  const pod = await cluster.pod('server', settings);
  void pod.call(server);
  await cluster.time.advance(STARTUP_MS);
  return pod;
}

/** The manual's way to change a setting. */
export interface Procedure {
  /** Runs before the rollout, with the old settings. */
  readonly before?: (pod: Pod, to: Settings) => Promise<unknown>;
  /** Calls fail with this error while the replicas disagree. By default, no call fails. */
  readonly error?: LeaseholdErrorCode;
  /** Runs after the rollout, with the new settings. */
  readonly after?: Program;
  /** The longest time in which no replica works, in milliseconds. */
  readonly maxIdle?: number;
}

/** Starts a long-lived process, or one short-lived process after another. Returns a function that stops the replica. */
async function startReplica(
  cluster: PodCluster,
  { isShortLived }: Environment,
  program: Program,
  settings: Settings,
): Promise<() => Promise<void>> {
  const first = await cluster.pod('replica', settings);
  if (!isShortLived) {
    void first.runLongLived(program);
    return () => first.terminate();
  }
  let isStopped = false;
  const runFrom = async (pod: Pod): Promise<void> => {
    await pod.runShortLived(program);
    await new Promise<void>((resolve) => void cluster.time.schedule(STEP_MS, resolve));
    if (!isStopped) await runFrom(await cluster.pod('replica', settings));
  };
  const running = runFrom(first);
  return () => {
    isStopped = true;
    return running;
  };
}

/**
 * Replaces the server and two busy replicas one by one, each after its successor has started.
 *
 * @returns the time at which the rollout began
 */
export async function replaceReplicas(
  cluster: PodCluster,
  environment: Environment,
  driver: Driver,
  [from, to]: readonly [Settings, Settings],
  { before, after }: Procedure = {},
): Promise<number> {
  const { time } = cluster;
  const server = await startServer(cluster, driver, { ttl: environment.ttl });
  const start = async (settings: Settings) => {
    const stop = await startReplica(cluster, environment, driver.replica, settings);
    await time.advance(settings === from ? STEP_MS / 2 : ROLLOUT_STEP_MS);
    return stop;
  };
  const old = [await start(from), await start(from)];
  await time.advance(STARTUP_MS);
  const since = time.now;
  if (before) await time.settled(before(await cluster.pod('admin', from), to));
  await startServer(cluster, driver, to);
  void server?.terminate();
  for (const stop of old) {
    await start(to);
    await time.settled(stop());
  }
  if (after) await time.settled(after(await cluster.pod('admin', to)));
  return since;
}
