import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { startCluster } from '../../harness/cluster/server.ts';
import { build } from '../support/build.ts';
import { MAX_SLOWDOWN, newestRelease } from '../support/newest-release.ts';
import type { Figure } from '../support/report.ts';
import { median, monotonic } from '../../harness/util/statistics.ts';
import { ROOT } from '../../harness/util/root.ts';

const leases = 10_000;
const creators = 16;
const runs = 5;
/** A preloaded script that writes the peak memory of the process, in KiB, to file descriptor 3. */
const preload = `data:text/javascript,process.on('exit', () => {
  process.getBuiltinModule('node:fs').writeSync(3, String(process.resourceUsage().maxRSS));
})`;

/** Measures the time and memory of `leasehold ls` in a namespace with 10,000 Leases, in turns with the newest release. */
export async function measure(): Promise<Figure[]> {
  build();
  const release = await newestRelease();
  // Use a dedicated cluster: emptying the namespace afterwards would take longer than the benchmark.
  await using cluster = await startCluster();
  const namespace = await cluster.createNamespace();
  await fill(cluster, namespace);
  const [own, released]: [Run[], Run[]] = [[], []];
  for (let count = 0; count < runs; count += 1) {
    own.push(await list(ROOT, cluster, namespace));
    released.push(await list(release.directory, cluster, namespace));
  }
  const medianOf = (all: readonly Run[], key: keyof Run): number =>
    median(all.map((one) => one[key]));
  return [
    {
      name: 'seconds',
      value: medianOf(own, 'seconds'),
      meaning: `leasehold ls of ${leases} Leases, from start to exit`,
    },
    {
      name: 'seconds/released',
      value: medianOf(own, 'seconds') / medianOf(released, 'seconds'),
      atMost: MAX_SLOWDOWN,
      meaning: `that time over the time of ${release.version}`,
    },
    {
      name: 'mostMiB',
      value: medianOf(own, 'mebibytes'),
      atMost: 150,
      meaning: `peak resident memory; ${release.version} has ${medianOf(released, 'mebibytes').toFixed(0)}`,
    },
  ];
}

interface Run {
  readonly seconds: number;
  readonly mebibytes: number;
}

async function list(directory: string, cluster: ClusterAccess, namespace: string): Promise<Run> {
  const program = join(directory, 'dist/cli/main.js');
  const args = ['ls', '-n', namespace, '--kubeconfig', cluster.kubeconfigPath];
  const start = monotonic();
  const child = spawn('node', ['--import', preload, program, ...args], {
    stdio: ['ignore', 'pipe', 'inherit', 'pipe'],
  });
  const [output, memory] = await Promise.all([
    text(child.stdout as NodeJS.ReadableStream),
    text(child.stdio[3] as NodeJS.ReadableStream),
    once(child, 'exit'),
  ]);
  const seconds = (monotonic() - start) / 1_000;
  const lines = output.trim().split('\n').length;
  if (lines < leases) throw new Error(`leasehold ls has shown ${lines} lines only`);
  return { seconds, mebibytes: Number(memory) / 1_024 };
}

/** Creates the Leases: half are sessions, and half are locks. Each lock is held by one of the sessions. */
async function fill(cluster: ClusterAccess, namespace: string): Promise<void> {
  const path = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  const now = new Date().toISOString().replace('Z', '000Z');
  let next = 0;
  const create = async (): Promise<void> => {
    for (let index = next++; index < leases / 2; index = next++) {
      const suffix = index.toString(16).padStart(8, '0');
      const session = `worker-${suffix}`;
      const { metadata } = await cluster.expect<{ metadata: { uid: string } }>('POST', path, {
        metadata: { name: session, labels: { 'leasehold.dev/role': 'session' } },
        spec: {
          holderIdentity: 'worker',
          leaseDurationSeconds: 15,
          acquireTime: now,
          renewTime: now,
        },
      });
      const entry = `v=1 session=${session} uid=${metadata.uid} ttl=15 mode=exclusive`;
      await cluster.expect('POST', path, {
        metadata: {
          name: `lock-${index}`,
          labels: { 'leasehold.dev/role': 'lock' },
          annotations: { [`holder.leasehold.dev/${suffix}-1`]: entry },
        },
        spec: { holderIdentity: session, leaseDurationSeconds: 2_147_483_647, acquireTime: now },
      });
    }
  };
  await Promise.all(Array.from({ length: creators }, create));
}
