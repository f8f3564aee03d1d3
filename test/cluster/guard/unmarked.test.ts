import { startCluster } from '../../../harness/cluster/server.ts';
import { useGuardedPods } from './pods.ts';
import { endedHolders } from './ended-holders.ts';
import { Guarded } from '../../../harness/cluster/guarded.ts';
import { largeVersions } from './large-versions.ts';

/**
 * Tests `deploy/guard` without the mutating policy, as before Kubernetes 1.36: every write to a lock is checked against
 * all sessions.
 */

useGuardedPods(async () => {
  const cluster = await startCluster();
  const guarded = await Guarded.install(cluster, ['guard']);
  const close = guarded[Symbol.asyncDispose].bind(guarded);
  return Object.assign(guarded, {
    [Symbol.asyncDispose]: async () => {
      await close();
      await cluster.stop();
    },
  });
});

endedHolders();
largeVersions();
