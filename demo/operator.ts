import type { Cluster } from '../src/kube/cluster.ts';
import { EventWriter } from '../src/operator/events/event-writer.ts';
import { Manager } from '../src/operator/manager.ts';

/**
 * Runs the controllers of `leasehold operator --pod-locks` in this process, until the result is disposed. The demo has
 * only this replica, so it needs no election.
 *
 * @param failed - called on a fatal error
 */
export function startOperator(cluster: Cluster, failed: (error: unknown) => void): AsyncDisposable {
  const { transport, clock, namespace } = cluster;
  const events = new EventWriter(transport, clock);
  const manager = new Manager({
    requests: transport,
    clock,
    random: Math.random,
    report: (report) => events.report(report),
    namespaces: [namespace],
    podLocks: true,
    stuckAfter: 0,
  });
  const stopping = new AbortController();
  const { signal } = stopping;
  const running = Promise.all([manager.runReplica(signal), manager.runControllers(signal)]).catch(
    failed,
  );
  return {
    [Symbol.asyncDispose]: async () => {
      stopping.abort();
      events.stop();
      await running;
      transport.close();
    },
  };
}
