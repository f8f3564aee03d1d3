import { request } from 'node:http';
import { join } from 'node:path';
import type { ClusterAccess } from '../../harness/cluster/access.ts';
import { RequestCounts } from '../../harness/cluster/metrics.ts';
import type { Cluster } from '../../harness/cluster/server.ts';

const longRunning = /^apiserver_longrunning_requests\{([^}]*)\} (\S+)$/gm;

/** The resource usage of an API server and its etcd since they started, from their metrics. */
export interface ServerUsage {
  readonly requests: RequestCounts;
  /** The number of open Lease watches. */
  readonly watches: number;
  /** The CPU time of the API server and of etcd, in seconds. */
  readonly apiServer: number;
  readonly etcd: number;
  /** The resident memory of the API server, in bytes. */
  readonly memory: number;
  /** Bytes of keys and values written to etcd. */
  readonly stored: number;
  /** Bytes in use in etcd's file. */
  readonly file: number;
}

/**
 * Reads the resource usage from the metrics of an API server and of etcd.
 *
 * @param server - one of the cluster's API servers
 */
export async function serverUsage(
  cluster: Cluster,
  server: ClusterAccess = cluster,
): Promise<ServerUsage> {
  const [apiServer, etcd] = await Promise.all([server.metrics(), etcdMetrics(cluster)]);
  return {
    requests: RequestCounts.parse(apiServer),
    watches: watchesIn(apiServer),
    apiServer: valueIn(apiServer, 'process_cpu_seconds_total'),
    etcd: valueIn(etcd, 'process_cpu_seconds_total'),
    memory: valueIn(apiServer, 'process_resident_memory_bytes'),
    stored: valueIn(etcd, 'etcd_debugging_mvcc_total_put_size_in_bytes'),
    file: valueIn(etcd, 'etcd_mvcc_db_total_size_in_use_in_bytes'),
  };
}

function etcdMetrics({ directory }: Cluster): Promise<string> {
  const socketPath = join(directory, 'etcd.sock');
  return new Promise((resolve, reject) => {
    request({ socketPath, path: '/metrics' }, (response) => {
      let received = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => (received += part));
      response.on('end', () => {
        resolve(received);
      });
    })
      .on('error', reject)
      .end();
  });
}

export function valueIn(metrics: string, name: string): number {
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(metrics)?.[1]);
}

function watchesIn(metrics: string): number {
  let sum = 0;
  for (const [, labels = '', count] of metrics.matchAll(longRunning)) {
    if (labels.includes('resource="leases"') && labels.includes('verb="WATCH"'))
      sum += Number(count);
  }
  return sum;
}
