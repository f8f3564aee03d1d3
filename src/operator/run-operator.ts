import type { Cluster } from '../kube/cluster.ts';
import { connectTo } from '../client/connect.ts';
import { LeaseholdError } from '../util/errors.ts';
import type { EventLogger } from '../client/log.ts';
import { EventWriter } from './events/event-writer.ts';
import { operatorLog, type Report } from './events/report.ts';
import { Metrics } from './metrics/metrics.ts';
import { Operator, type OperatorParts } from './manager.ts';
import { serveProbes } from './metrics/probe-server.ts';
import type { Outcome } from '../kube/outcome.ts';
import { Transport, type KubeRequest, type Requests } from '../kube/transport/transport.ts';
import type { WatchStream } from '../kube/informer/watch-stream.ts';
import {
  core,
  leases,
  reviewAccess,
  ruleText,
  type Access,
  type Rule,
} from '../kube/access-review.ts';
import { errorOf } from '../kube/status-error.ts';

export const ELECTION = 'leasehold-operator';
/** If the leading operator is killed, another one leads within 8 s, well below the TTL of its clients. */
export const ELECTION_TIMES = {
  leaseDuration: '8s',
  renewDeadline: '6s',
  retryPeriod: '2s',
} as const;

interface OperatorOptions extends Omit<OperatorParts, 'requests' | 'clock' | 'random' | 'report'> {
  /** The port of `/metrics`, `/healthz` and `/readyz`. */
  readonly port: number;
  readonly logger: EventLogger;
}

/**
 * Runs one replica of the operator until the signal aborts. Then it resigns, so that another replica leads at once.
 *
 * @param cluster - its namespace is that of the election
 * @throws LeaseholdError `FORBIDDEN` with the rules to add; `API_UNREACHABLE`, `UNAUTHORIZED`; the error of `listen`
 * if the port cannot be opened
 */
export async function runOperator(
  cluster: Cluster,
  options: OperatorOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clock, namespace } = cluster;
  const { patterns, leaderLabel, port, stuckAfter, logger } = options;
  const namespaces = options.namespaces && [...new Set(options.namespaces)];
  const metrics = new Metrics(clock);
  const transport = new CountingTransport(cluster, metrics.countRequest);
  const missing = await checkOperatorPermissions(transport, namespaces, namespace, options);
  const events = new EventWriter(transport, clock, metrics.countEvent);
  const log = operatorLog(logger, clock);
  const report = (told: Report): void => {
    log(told);
    metrics.report(told);
    events.report(told);
  };
  for (const rule of missing) {
    const error = new LeaseholdError('FORBIDDEN', `the operator is not permitted to ${rule}`);
    report({ type: 'failed', what: 'look after all namespaces', error });
  }
  const parts = { requests: transport, clock, random: Math.random, report };
  const operator = new Operator({ ...parts, namespaces, patterns, leaderLabel, stuckAfter });
  metrics.observe(operator);
  const { registry } = metrics;
  const probes = await serveProbes({ isReady: () => operator.synced, registry }, port);
  const leasehold = await connectTo(() => Promise.resolve({ ...cluster, transport }), {
    checkPermissions: false,
    logger,
  });
  const watching = new AbortController();
  try {
    const where = namespaces?.join(', ') ?? 'all namespaces';
    logger.info({ event: 'started', port: probes.port }, `looking after ${where}`);
    const broken = new AbortController();
    const followed = operator.watch(watching.signal);
    // An unexpected error stops this replica in order, so that another one leads.
    followed.catch(() => broken.abort());
    const stopping = AbortSignal.any([signal, broken.signal]);
    const work = async ({ signal: leading }: { signal: AbortSignal }): Promise<void> => {
      metrics.leads(true);
      try {
        await operator.lead(leading);
      } finally {
        metrics.leads(false);
      }
    };
    await leasehold.election(ELECTION, ELECTION_TIMES).run(work, { signal: stopping });
    watching.abort();
    await followed;
  } finally {
    watching.abort();
    events.stop();
    await probes.stop();
    await leasehold.close();
  }
  logger.info({ event: 'stopped' }, 'stopped, and resigned');
}

/** Called for every request with its RBAC verb and its HTTP status, or `none` if no answer came. */
type RequestCounter = (verb: string, code: string) => void;

const VERBS = { POST: 'create', PUT: 'update', PATCH: 'patch', DELETE: 'delete' } as const;

/** Counts all requests of an operator, including those of its election. */
export class CountingTransport extends Transport {
  readonly #count: RequestCounter;

  constructor({ access, clock }: Pick<Cluster, 'access' | 'clock'>, count: RequestCounter) {
    super(access, clock);
    this.#count = count;
  }

  override async request<T>(request: KubeRequest): Promise<Outcome<T>> {
    const outcome = await super.request<T>(request);
    this.#count(verbOf(request), codeOf(outcome));
    return outcome;
  }

  override async openWatch(
    path: string,
    query: Readonly<Record<string, string>>,
    deadline: number,
    signal: AbortSignal,
  ): Promise<Outcome<WatchStream>> {
    const outcome = await super.openWatch(path, query, deadline, signal);
    this.#count('watch', codeOf(outcome));
    return outcome;
  }
}

export function verbOf({ method, query }: KubeRequest): string {
  if (method !== 'GET') return VERBS[method];
  return query?.limit === undefined ? 'get' : 'list';
}

export function codeOf({ status }: Outcome<unknown>): string {
  return status === undefined ? 'none' : String(status);
}

/** What the operator needs in the namespaces that it watches. */
const RULES: readonly Rule[] = [
  core('pods', 'list', 'watch'),
  // It also uses `patch`, but can do without: then it writes new Events instead of updating old ones.
  core('events', 'create'),
  // To read whether the namespace is opted in. A Role in the namespace is enough.
  core('namespaces', 'get'),
  leases('get', 'list', 'watch', 'update', 'delete'),
];

/** What it needs there to label the Pods of leaders. */
const LABEL_RULES: readonly Rule[] = [
  core('pods', 'patch'),
  core('services', 'list'),
  { group: 'discovery.k8s.io', resource: 'endpointslices', verbs: ['list'] },
];

/** What it needs in its own namespace for its election. */
const OWN_RULES = [leases('get', 'watch', 'create', 'update', 'patch')];

/**
 * Checks at the start whether the operator has all permissions. Sends one SelfSubjectAccessReview
 * for each verb, resource and namespace.
 *
 * @param namespaces - the namespaces that it watches; all if undefined
 * @param own - the namespace of its election
 * @param work - whether it labels the Pods of leaders
 * @returns the missing permissions, if it can work in at least one of several namespaces: one that
 * was deleted must not stop the others
 * @throws LeaseholdError `FORBIDDEN` with the rules to add; `API_UNREACHABLE`, `UNAUTHORIZED`
 */
export async function checkOperatorPermissions(
  requests: Requests,
  namespaces: readonly string[] | undefined,
  own: string,
  work: { readonly leaderLabel?: boolean | undefined } = {},
): Promise<string[]> {
  const missingInOwn = await missingIn(requests, own, OWN_RULES);
  const rules = work.leaderLabel ? [...RULES, ...LABEL_RULES] : RULES;
  const missingByNamespace: string[][] = [];
  for (const namespace of namespaces ?? [undefined]) {
    missingByNamespace.push(await missingIn(requests, namespace, rules));
  }
  const canWork =
    missingInOwn.length === 0 && missingByNamespace.some(({ length }) => length === 0);
  const missing = [...missingInOwn, ...missingByNamespace.flat()];
  if (canWork || missing.length === 0) return missing;
  throw new LeaseholdError('FORBIDDEN', `the operator is not permitted to ${missing.join('; ')}`);
}

async function missingIn(
  requests: Requests,
  namespace: string | undefined,
  rules: readonly Rule[],
): Promise<string[]> {
  const missing: string[] = [];
  for (const rule of rules) {
    const { group, resource, verbs } = rule;
    const refused: string[] = [];
    for (const verb of verbs) {
      if (!(await isAllowed(requests, { namespace, verb, group, resource }))) refused.push(verb);
    }
    if (refused.length === 0) continue;
    const where = namespace === undefined ? 'all namespaces' : `namespace ${namespace}`;
    const kind = namespace === undefined ? 'a ClusterRole' : 'a Role there';
    missing.push(`${refused.join(', ')} ${resource} in ${where}: add to ${kind} ${ruleText(rule)}`);
  }
  return missing;
}

async function isAllowed(requests: Requests, access: Access): Promise<boolean> {
  const review = await reviewAccess(requests, access);
  if (review.kind === 'done') return review.body !== false;
  // If reviews are forbidden, a missing permission shows up on first use.
  if (review.kind === 'refused' && review.status === 403) return true;
  throw errorOf(review, 'reach the API server to review permissions');
}
