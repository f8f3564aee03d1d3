import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiServer } from '../../src/testing/index.ts';
import { objectAt } from '../../src/testing/api-server/object.ts';
import {
  LOCKS,
  PODS,
  SESSIONS,
  podUid,
  populate,
  putPod,
  terminated,
} from '../../harness/cluster/population.ts';
import { build } from '../support/build.ts';
import { nodeOptions, spawnOperator } from './spawn.ts';
import { memoryOf, processorTimeOf } from '../support/process-usage.ts';
import type { Figure } from '../support/report.ts';
import { median, monotonic } from '../../harness/util/statistics.ts';

const idleMilliseconds = 60_000;
const deaths = 20;
/** The number of Pods that die at once, to simulate a node failure. Together they have 500 sessions. */
const massPods = 100;
const timeoutMilliseconds = 120_000;

/**
 * Measures the resource usage of the built `leasehold operator`, and how fast it releases the locks of exited
 * containers. Uses 5,000 sessions, 10,000 locks and 1,000 Pods on the embedded API server.
 */
export async function measure(): Promise<Figure[]> {
  build();
  let served = 0;
  // Count the requests. An idle operator should only renew its own leader Lease.
  const server = await ApiServer.start({ onServed: () => (served += 1) });
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-bench-'));
  const { store } = server.handler;
  populate(store);
  const kubeconfig = join(directory, 'kubeconfig');
  await writeFile(kubeconfig, server.kubeconfig(), { mode: 0o600 });
  const start = monotonic();
  const { child, port: listening } = spawnOperator(kubeconfig);
  const pid = child.pid ?? 0;
  try {
    const port = await listening;
    const get = async (path: string): Promise<Response> => fetch(`http://127.0.0.1:${port}${path}`);
    await until(async () => (await get('/readyz')).ok);
    const synced = monotonic() - start;
    const swept = `leasehold_sessions{state="live"} ${SESSIONS}`;
    await until(async () => (await (await get('/metrics')).text()).includes(swept));
    const started = { at: monotonic() - start, cpu: processorTimeOf(pid) };

    // After its first pass over the sessions, the operator scans the Leases of other libraries. Wait for that scan.
    await sleep(5_000);
    const before = { at: monotonic(), cpu: processorTimeOf(pid), served };
    await sleep(idleMilliseconds);
    const idle = (monotonic() - before.at) / 1_000;
    const idleCpu = (processorTimeOf(pid) - before.cpu) / 1_000 / idle;
    const idleRequests = (served - before.served) / idle;
    const resident = memoryOf(pid);

    const single: number[] = [];
    const cpuBefore = processorTimeOf(pid);
    for (let at = 0; at < deaths; at += 1) {
      single.push(await reclaimed(server, [at]));
      await sleep(200);
    }
    const singleCpu = (processorTimeOf(pid) - cpuBefore) / deaths;
    const many = Array.from({ length: massPods }, (_, at) => deaths + at);
    const mass = await reclaimed(server, many);
    const sessionsOfPod = SESSIONS / PODS;
    const locksOfPod = LOCKS / PODS;
    const ofPod = `${sessionsOfPod} sessions and ${locksOfPod} locks`;
    return [
      {
        name: 'residentMiB',
        value: resident,
        atMost: 150,
        meaning: `with ${SESSIONS} sessions, ${LOCKS} locks and ${PODS} Pods, NODE_OPTIONS=${nodeOptions}`,
      },
      {
        name: 'mostMiB',
        value: memoryOf(pid, 'VmHWM'),
        meaning: 'peak resident memory, including the mass failure',
      },
      {
        name: 'idlePercent',
        value: idleCpu * 100,
        atMost: 5,
        meaning: 'percent of one core while no lock changes',
      },
      {
        name: 'idleRequestsPerSecond',
        value: idleRequests,
        atMost: 1,
        meaning: 'requests per second while idle; 0.5 of them renew its leader Lease',
      },
      {
        name: 'syncedSeconds',
        value: synced / 1_000,
        atMost: 10,
        meaning: `from its start to /readyz; to the first sweep ${(started.at / 1_000).toFixed(1)}, for ${(started.cpu / 1_000).toFixed(1)} s of processor time`,
      },
      {
        name: 'reclaimMs',
        value: median(single),
        meaning: `from the end of a container to all of its Pod's ${ofPod} being settled, including API server time; at most ${Math.max(...single).toFixed(0)}`,
      },
      {
        name: 'reclaimCpuMs',
        value: singleCpu,
        atMost: 100,
        meaning: "the operator's CPU time for one reclaim, including its Events",
      },
      {
        name: 'massSeconds',
        value: mass / 1_000,
        // The limit is the default TTL: after 15 s, waiters would revoke the sessions even without an operator.
        atMost: 15,
        meaning: `reclaim time for ${massPods} Pods at once: ${massPods * sessionsOfPod} sessions, 100 a second`,
      },
    ];
  } finally {
    child.kill('SIGKILL');
    await server.stop();
    await rm(directory, { recursive: true });
  }
}

/**
 * Marks the containers of these Pods as exited. Returns the milliseconds until the operator has reclaimed all sessions
 * and locks of these Pods.
 */
async function reclaimed(server: ApiServer, pods: readonly number[]): Promise<number> {
  const { store } = server.handler;
  const uids = new Set(pods.map(podUid));
  let sessions = (pods.length * SESSIONS) / PODS;
  let locks = (pods.length * LOCKS) / PODS;
  const { promise, resolve } = Promise.withResolvers<number>();
  const unsubscribe = store.subscribe(({ type, storage, object }) => {
    if (storage !== 'leases') return;
    const { name = '', labels } = object.metadata;
    const uid = labels?.['leasehold.dev/pod-uid'] ?? '';
    const isBlank = objectAt(object, 'spec').holderIdentity === '';
    if (type === 'MODIFIED' && uids.has(uid) && isBlank) sessions -= 1;
    if (type === 'DELETED' && name.startsWith('lock-')) locks -= 1;
    if (sessions === 0 && locks === 0) resolve(monotonic());
  });
  const start = monotonic();
  for (const at of pods) putPod(store, at, terminated(at));
  const timeout = AbortSignal.timeout(timeoutMilliseconds);
  timeout.addEventListener('abort', () => resolve(Number.NaN));
  const end = await promise;
  unsubscribe();
  return end - start;
}

async function until(condition: () => Promise<boolean>): Promise<void> {
  const deadline = monotonic() + timeoutMilliseconds;
  while (!(await condition())) {
    if (monotonic() > deadline) throw new Error('timed out waiting for the operator');
    await sleep(10);
  }
}
