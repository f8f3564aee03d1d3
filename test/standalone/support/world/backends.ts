import type { LockServer } from '../../../../src/index.ts';
import type { TestCluster, TestProcess } from '../../../../src/testing/index.ts';

/** Returns the locks of a process. A name starts a new process. */
type LocksOf = (
  process: string | TestProcess,
) => Pick<LockServer, 'lock' | 'readWriteLock' | 'semaphore'>;

function clientOf(cluster: TestCluster, process: string | TestProcess) {
  return (typeof process === 'string' ? cluster.process(process) : process).leasehold;
}

/** Each backend, with a function that starts it. */
export const BACKENDS: readonly (readonly [string, (cluster: TestCluster) => Promise<LocksOf>])[] =
  [
    ['Leases', (cluster) => Promise.resolve((process) => clientOf(cluster, process))],
    [
      'a lock server',
      async (cluster) => {
        cluster.server('orders');
        await cluster.advance('30s');
        return (process) => clientOf(cluster, process).server('orders');
      },
    ],
  ];
