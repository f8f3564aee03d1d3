import { connectTo } from '../client/connect.ts';
import type { EventLogger } from '../client/log.ts';
import type { Cluster } from '../kube/cluster.ts';
import { LeaseholdError } from '../util/errors.ts';
import { EventWriter } from './events/event-writer.ts';
import { operatorLog } from './events/log.ts';
import type { Report } from './events/report.ts';
import { CountingTransport } from './metrics/counting-transport.ts';
import { Metrics } from './metrics/metrics.ts';
import { serveProbes } from '../cli-runtime/metrics/probe-server.ts';
import { Manager, type ManagerOptions } from './manager.ts';
import { ELECTION, ELECTION_TIMES } from './own-election.ts';
import { checkOperatorPermissions } from './permissions.ts';

interface OperatorOptions extends Omit<ManagerOptions, 'requests' | 'clock' | 'random' | 'report'> {
  /** The port of `/metrics`, `/healthz` and `/readyz`. */
  readonly port: number;
  readonly logger: EventLogger;
}

/**
 * Runs one replica of the operator. Checks the permissions, sets up logs, metrics, Events and probes, and runs the
 * manager. When the signal aborts, the replica resigns, so that another replica takes over at once.
 *
 * @param cluster - the cluster connection; the operator's election uses `cluster.namespace`
 * @throws LeaseholdError `FORBIDDEN` with the rules to add; `API_UNREACHABLE`, `UNAUTHORIZED`; the error of `listen` if
 *   the port cannot be opened
 */
export async function runOperator(
  cluster: Cluster,
  options: OperatorOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clock, namespace } = cluster;
  const { port, logger, ...settings } = options;
  const namespaces = options.namespaces && [...new Set(options.namespaces)];
  const metrics = new Metrics(clock);
  const transport = new CountingTransport(
    cluster,
    metrics.countRequest,
    cluster.transport.metadata,
  );
  const missing = await checkOperatorPermissions(transport, namespaces, namespace, options);
  const leasehold = await connectTo(
    () => Promise.resolve({ ...cluster, transport }),
    {
      checkPermissions: false,
      // Two replicas can safely do the same work, so a late write of the last leader does no harm.
      crashDelay: 0,
      logger,
    },
    { onRenewal: metrics.onRenewal },
  );
  // The election's frequent requests reveal dead connections, so that the informers' watches are replaced too.
  const requests = leasehold.breaker;
  const events = new EventWriter(requests, clock, metrics.countEvent);
  const log = operatorLog(logger, clock);
  const report = (item: Report): void => {
    log(item);
    metrics.report(item);
    events.report(item);
  };
  for (const rule of missing) {
    const error = new LeaseholdError('FORBIDDEN', `the operator is not permitted to ${rule}`);
    report({ type: 'failed', what: 'watch all namespaces', error });
  }
  const deps = { requests, clock, random: Math.random, report };
  const manager = new Manager({ ...settings, ...deps, namespaces });
  metrics.observe(manager);
  const { registry } = metrics;
  const livenessProblem = (): string | undefined => {
    const problem = manager.liveness.problem();
    // The kubelet does not record the body of a failed probe.
    if (problem !== undefined) logger.error({ event: 'wedged' }, problem);
    return problem;
  };
  const probes = await serveProbes(
    { isReady: () => manager.cache.synced, livenessProblem, registry },
    port,
  );
  try {
    const where = namespaces?.join(', ') ?? 'all namespaces';
    logger.info({ event: 'started', port: probes.port }, `watching ${where}`);
    const election = leasehold.election(ELECTION, ELECTION_TIMES);
    await manager.run(election, namespace, (isLeader) => metrics.leads(isLeader), signal);
  } finally {
    events.stop();
    await probes.stop();
    await leasehold.close();
  }
  logger.info({ event: 'stopped' }, 'the operator has stopped');
}
