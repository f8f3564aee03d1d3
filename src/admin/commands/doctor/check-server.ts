import { textOf } from '../../../util/errors.ts';
import { identityOf, podClaims } from '../../../client/identity.ts';
import { tokenProblem } from '../../../client/token-problems.ts';
import { BUILD, buildText } from '../../../client/build-info.ts';
import { MIN_NODE_VERSION } from '../../../client/version.ts';
import { certificateProblem } from '../../../kube/certificate-problem.ts';
import type { Cluster } from '../../../kube/cluster.ts';
import { isMissing, type Done, type Refused, type Unknown } from '../../../kube/outcome.ts';
import { errorOf, needsLogin } from '../../../kube/status-error.ts';
import { cmd } from '../../../cli-runtime/output/command-line.ts';
import type { Finding } from './finding.ts';

interface VersionInfo {
  readonly major?: string;
  readonly minor?: string;
  readonly gitVersion?: string;
}

interface SelfReview {
  readonly status?: { readonly userInfo?: { readonly username?: string } };
}

/** Kubernetes guarantees from version 1.35 on that resourceVersions can be compared as numbers. */
const COMPARABLE_SINCE = 35;
/** The oldest supported Kubernetes version is 1.29. The Helm chart has the same requirement. */
const OLDEST_MINOR = 29;
/** The HTTP `Date` header has a resolution of one second. */
const DATE_RESOLUTION_MS = 1_000;

/** The response to `GET /version`, with the local send time and receive time. */
export interface VersionProbe {
  readonly response: Done<VersionInfo>;
  readonly sentAt: number;
  readonly receivedAt: number;
}

/** Checks whether the API server responds. Sends one GET. */
export async function probeServer({ transport, access }: Cluster): Promise<VersionProbe | Finding> {
  const sentAt = Date.now();
  const outcome = await transport.request<VersionInfo>({ method: 'GET', path: '/version' });
  const receivedAt = Date.now();
  if (outcome.kind === 'done') return { response: outcome, sentAt, receivedAt };
  if (needsLogin(outcome)) return unauthenticated(outcome);
  if (outcome.kind === 'refused') {
    // The server is reachable, but denies access to its version.
    const response: Done<VersionInfo> = { kind: 'done', body: {}, serverTime: undefined };
    return { response, sentAt, receivedAt };
  }
  const problem = certificateProblem(outcome.error);
  if (problem) {
    const message = `cannot reach ${access.server}: ${problem.cause} (${textOf(outcome.error).trim()})`;
    return { check: 'reachable', level: 'bad', message, remedy: problem.remedy };
  }
  return {
    check: 'reachable',
    level: 'bad',
    message: errorOf(outcome, `reach ${access.server}`).message,
    remedy: 'check DNS, the network policies and the proxy between this machine and the API server',
  };
}

/** The minor version of Kubernetes; NaN if it is unknown. */
export function minorVersion(probe: VersionProbe | Finding): number {
  return 'check' in probe ? Number.NaN : Number.parseInt(probe.response.body.minor ?? '');
}

export function checkVersion(probe: VersionProbe): Finding {
  const { major, minor, gitVersion } = probe.response.body;
  const number = minorVersion(probe);
  const base = { check: 'version', data: { gitVersion: gitVersion ?? null } };
  const name = `Kubernetes ${gitVersion ?? `${major ?? '?'}.${minor ?? '?'}`}`;
  if (gitVersion === undefined && major === undefined) {
    return { ...base, level: 'info', message: 'the server does not show its version' };
  }
  if (major !== '1' || Number.isNaN(number)) {
    return {
      ...base,
      level: 'warning',
      message: `leasehold does not recognize the version ${name}`,
      remedy: `use Kubernetes 1.${OLDEST_MINOR} or later, or test your locks on this cluster before you rely on them`,
    };
  }
  if (number < OLDEST_MINOR) {
    return {
      ...base,
      level: 'warning',
      message: `${name} is older than the versions that leasehold supports`,
      remedy: `use Kubernetes 1.${OLDEST_MINOR} or later`,
    };
  }
  if (number < COMPARABLE_SINCE) {
    return {
      ...base,
      level: 'info',
      message: `${name}: fencing tokens rely on increasing resourceVersions. Kubernetes guarantees that order since 1.${COMPARABLE_SINCE}; earlier versions keep it if they store their data in etcd`,
      remedy: `no action is needed if the cluster uses etcd; otherwise use Kubernetes 1.${COMPARABLE_SINCE} or later`,
    };
  }
  return { ...base, level: 'good', message: name };
}

export function checkClock({ response, sentAt, receivedAt }: VersionProbe): Finding {
  const base = { check: 'clock' };
  const { serverTime } = response;
  if (serverTime === undefined) {
    return {
      ...base,
      level: 'info',
      message: 'cannot check for clock skew: the API server sent no Date header',
    };
  }
  // Compute a lower bound for the clock skew. By the server's clock, the response was sent up to one second after the
  // time in the `Date` header. By the local clock, it was sent between `sentAt` and `receivedAt`.
  const ahead = sentAt - (serverTime + DATE_RESOLUTION_MS);
  const behind = serverTime - receivedAt;
  const offMs = Math.max(0, ahead, behind);
  const seconds = (offMs / 1_000).toFixed(1);
  const data = { offAtLeastSeconds: offMs / 1_000 };
  if (offMs <= DATE_RESOLUTION_MS) {
    return {
      ...base,
      level: 'good',
      message:
        "this machine's clock agrees with the server's to a second (locks do not depend on it)",
      data,
    };
  }
  return {
    ...base,
    level: 'warning',
    message: `this machine's clock is ${seconds}s or more ${ahead > behind ? 'ahead of' : 'behind'} the server's. Locks do not depend on it: each process uses its own monotonic clock. But displayed times are wrong, and tokens and certificates may be refused`,
    remedy: 'synchronise the clocks (chrony, systemd-timesyncd)',
    data,
  };
}

/** Asks the API server for the user name of this process. Sends one SelfSubjectReview. */
export async function checkIdentity({ transport }: Cluster): Promise<Finding> {
  const outcome = await transport.request<SelfReview>({
    method: 'POST',
    path: '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    body: { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' },
  });
  const base = { check: 'identity' };
  if (outcome.kind === 'done') {
    const user = outcome.body.status?.userInfo?.username ?? '';
    return { ...base, level: 'good', message: `authenticated as ${user}`, data: { user } };
  }
  if (outcome.kind === 'refused' && outcome.status !== 401) {
    return {
      ...base,
      level: 'info',
      message: 'the server does not report the authenticated user',
    };
  }
  return unauthenticated(outcome);
}

function unauthenticated(outcome: Refused | Unknown): Finding {
  return {
    check: 'identity',
    level: 'bad',
    message: errorOf(outcome, 'authenticate').message,
    remedy: 'log in again, or renew the token or certificate',
  };
}

export function checkProgram(nodeVersion: string): Finding {
  const base = {
    check: 'program',
    message: `leasehold ${buildText(BUILD)} on Node ${nodeVersion}`,
    data: { version: BUILD.version, commit: BUILD.commit ?? null, node: nodeVersion },
  };
  if (Number.parseInt(nodeVersion) >= MIN_NODE_VERSION) return { ...base, level: 'good' };
  return { ...base, level: 'bad', remedy: `use Node ${MIN_NODE_VERSION} or later` };
}

export function checkConfiguration(
  { access, namespace }: Cluster,
  isAllNamespaces: boolean,
): Finding {
  return {
    check: 'configuration',
    level: 'good',
    message: `${access.source}: ${access.server}, ${isAllNamespaces ? 'all namespaces' : `namespace ${namespace}`}`,
    data: { source: access.source, server: access.server, namespace },
  };
}

/** Returns a finding only if the namespace does not exist. Sends one GET. */
export async function checkNamespace({
  transport,
  namespace,
}: Cluster): Promise<Finding | undefined> {
  const path = `/api/v1/namespaces/${namespace}`;
  if (!isMissing(await transport.request({ method: 'GET', path }))) return undefined;
  return {
    check: 'namespace',
    level: 'bad',
    message: `there is no namespace ${namespace}`,
    remedy: `check -n and the context, or: ${cmd`kubectl create namespace ${namespace}`}`,
  };
}

/** Reports which identity and which owner Pod this process would write into its session Lease. */
export async function checkSessionOwner(cluster: Cluster): Promise<Finding> {
  const { access, namespace } = cluster;
  const claims = podClaims(await access.authorization(false));
  const { name, owner } = identityOf(process.env, claims, cluster, undefined);
  const data = { identity: name, pod: owner?.name ?? null };
  const problem = owner ? undefined : await tokenProblem(process.env, cluster);
  if (problem) {
    const message = `after a crash, the locks of a process in this Pod wait for their TTL, because ${problem.cause}`;
    return { check: 'session-owner', level: 'warning', message, remedy: problem.remedy, data };
  }
  return {
    check: 'session-owner',
    level: 'info',
    ...(owner
      ? {}
      : {
          remedy: `if this is a Pod of this namespace without a mounted token, identify it: set POD_NAME, POD_UID and POD_NAMESPACE by the downward API. Otherwise, delete the session of a crashed process yourself: ${cmd`leasehold revoke ${name}-... -n ${namespace}`}`,
        }),
    message: owner
      ? `a session of this process would be owned by Pod ${owner.name}, and deleted with that Pod`
      : `a session of this process would have the identity ${name} and no owner Pod in namespace ${namespace}, so after a crash its Lease is left behind (setting an owner needs no permission on Pods)`,
    data,
  };
}
