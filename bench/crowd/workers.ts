import { join } from 'node:path';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { applicationRules, podOf } from '../../harness/cluster/application.ts';
import { Worker } from '../../harness/process/worker.ts';
import { findRelease } from '../../harness/util/released-build.ts';
import type { Clients } from './library-worker.ts';

export const PROCESSES = 4;
const SERVICE_ACCOUNT = 'crowd';

/** @param release - `released` for the last release, or undefined for the checkout */
export async function libraryOf(release: string | undefined): Promise<string> {
  if (release === undefined) return join(import.meta.dirname, '../../src/index.ts');
  if (release !== 'released') throw new TypeError(`write "released" instead of "${release}"`);
  return join(await findRelease(), 'dist/index.js');
}

/** Starts one process with `count` clients, each of which has its own Pod. */
export async function startClients(
  stack: AsyncDisposableStack,
  cluster: ClusterAccess,
  count: number,
  options: Omit<Clients, 'pods'>,
): Promise<Worker> {
  const worker = startWorker(stack, 'library-worker.ts');
  const pods = await createPods(cluster, options.namespace, `pod-${worker.pid}`, count);
  await worker.call('connect', { ...options, pods } satisfies Clients);
  return worker;
}

/** The workers are killed, because their `close()` would be another crowd. */
export function startWorker(stack: AsyncDisposableStack, file: string): Worker {
  const worker = new Worker(join(import.meta.dirname, file), [], process.env);
  return stack.adopt(worker, () => worker.kill());
}

async function createPods(
  cluster: ClusterAccess,
  namespace: string,
  prefix: string,
  count: number,
): Promise<Clients['pods']> {
  await cluster.grant(
    namespace,
    { kind: 'ServiceAccount', name: SERVICE_ACCOUNT, namespace },
    applicationRules(),
  );
  const pods = [];
  for (let index = 0; index < count; index += 1) {
    const name = `${prefix}-${index}`;
    const { kubeconfig } = await podOf(cluster, namespace, name, SERVICE_ACCOUNT);
    pods.push({ name, kubeconfig });
  }
  return pods;
}

/** Divides the clients among the processes. */
export function sharesOf(size: number): number[] {
  return Array.from({ length: PROCESSES }, (_, index) => Math.floor((size + index) / PROCESSES));
}
