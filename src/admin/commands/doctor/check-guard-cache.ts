import { cmd } from '../../../cli-runtime/output/command-line.ts';
import type { Cluster } from '../../../kube/cluster.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { LEASE_API_VERSION } from '../../../protocol/lease.ts';
import type { Finding } from './finding.ts';

/** The admission policy and its binding in `deploy/guard-cache`. */
const POLICY = 'leasehold-lease-cache';
const PATHS = ['validatingadmissionpolicies', 'validatingadmissionpolicybindings'].map(
  (resource) => `/apis/admissionregistration.k8s.io/v1/${resource}/${POLICY}`,
);
const CACHED_RENEWAL = /leasehold-lease-cache: renewTime=(\S+)/;
/** Three times the interval at which an API server renews its identity Lease. */
const MAX_AGE_MS = 30_000;
const check = 'guard-cache';

/**
 * Checks that the API server still updates the cache from which the guard reads sessions. Sends a dry run, and up to
 * two GETs.
 *
 * @param guard - the result of `checkGuard`
 */
export async function checkGuardCache(cluster: Cluster, guard: Finding): Promise<Finding[]> {
  const { installed, enforced } = guard.data ?? {};
  if (installed === false) return [];
  const age = await probeCacheAge(cluster);
  if (age !== undefined) return [judgeCacheAge(age, cluster.namespace, enforced === true)];
  if (installed !== true) return [];
  const outcomes = await Promise.all(
    PATHS.map((path) => cluster.transport.request({ method: 'GET', path })),
  );
  const unknown = { check, data: { ageMs: null } };
  if (outcomes.some(isMissing)) {
    const message = `the admission policy ${POLICY} or its binding is missing. Without them, a guard that was removed and installed again accepts stolen locks, and doctor cannot detect that`;
    const remedy = `upgrade the chart, or: ${cmd`kubectl apply -f deploy/guard-cache`}`;
    return [{ ...unknown, level: 'warning', message, remedy }];
  }
  const message = `cannot check whether the guard reads current sessions: that needs a dry run that creates a Lease in namespace ${cluster.namespace}, and the identity Leases of the API servers in kube-system`;
  return [{ ...unknown, level: 'info', message }];
}

/**
 * Returns the age of the newest identity Lease in the cache, by the API server's clock. The policy reports each cached
 * `renewTime` in a warning. A dry run of a theft would not do, because the guard lets administrators steal.
 */
async function probeCacheAge({ transport, namespace }: Cluster): Promise<number | undefined> {
  const renewals: number[] = [];
  const { onWarning } = transport;
  transport.onWarning = (text) => {
    const time = Date.parse(CACHED_RENEWAL.exec(text)?.[1] ?? '');
    if (Number.isNaN(time)) onWarning(text);
    else renewals.push(time);
  };
  const outcome = await transport.request({
    method: 'POST',
    path: `/apis/${LEASE_API_VERSION}/namespaces/${namespace}/leases`,
    query: { dryRun: 'All' },
    body: {
      apiVersion: LEASE_API_VERSION,
      kind: 'Lease',
      metadata: { name: 'leasehold-doctor-cache', labels: { 'leasehold.dev/probe': 'cache' } },
    },
  });
  transport.onWarning = onWarning;
  const now = outcome.kind === 'done' ? outcome.serverTime : undefined;
  if (now === undefined || renewals.length === 0) return undefined;
  return Math.max(0, now - Math.max(...renewals));
}

function judgeCacheAge(ageMs: number, namespace: string, isEnforced: boolean): Finding {
  const base = { check, data: { ageMs } };
  if (ageMs <= MAX_AGE_MS) {
    const message = "the API server's cache of Leases for the guard is up to date";
    return { ...base, level: 'good', message };
  }
  const message = `the API server's cache of Leases for admission policies has not been updated for ${Math.round(ageMs / 1_000)}s. Where the guard is enforced, it accepts stolen locks, and keeps waiters from removing dead holders`;
  const cure =
    'restart every kube-apiserver; on a managed cluster, upgrade the control plane or ask the provider';
  if (!isEnforced) return { ...base, level: 'warning', message, remedy: cure };
  const remedy = `${cure}. Until then, let locks recover without the guard: ${cmd`kubectl label --overwrite namespace ${namespace} leasehold.dev/guard=warn`}`;
  return { ...base, level: 'bad', message, remedy };
}
