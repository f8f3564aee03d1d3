import { textOf } from '../util/errors.ts';
import type { Outcome, Refused } from './outcome.ts';
import { isGuardDenial } from './principal.ts';

/** Which part of the API server has rejected a request. The status alone does not tell: most of them use 403. */
type RejectionCause =
  | { readonly kind: 'terminating' | 'guard' | 'other' }
  /** `remedy` is undefined if the message does not name the missing permission. */
  | { readonly kind: 'authorization'; readonly remedy: string | undefined }
  | { readonly kind: 'admission'; readonly by: string; readonly remedy: string };

const NOT_AUTHORIZED =
  /cannot (\w+) resource "([^"]+)" in API group "([^"]*)"(?: in the namespace "([^"]+)")?/;

const QUOTA_DENIAL = /(?:exceeded|failed|status unknown for) quota(?:: ([\w.-]+))?/;
const LEASE_QUOTA_EXCEEDED = /exceeded quota: .*requested: count\/leases/;
const QUOTA_CONFLICT = 'resourcequotas';

/** The first match counts. The group of each pattern, if any, is the name of the object that rejects. */
const ADMISSION = [
  {
    // The chart's policy sees the Pod after all mutations, so it attributes their changes to the operator.
    pattern: /ValidatingAdmissionPolicy '([^']+)'.*the operator of leasehold may /,
    by: 'admission policy',
    remedy:
      "a mutating webhook or policy probably changes Pods on update: limit it to CREATE, or exempt the operator's ServiceAccount from it",
  },
  {
    pattern: /(?:AdmissionPolicy|policy) ['"]([^'"]+)['"].* denied request/,
    by: 'admission policy',
    remedy: 'change that policy, or exempt this request from it',
  },
  {
    pattern: /admission webhook "([^"]+)" (?:denied the request|does not support dry run)/,
    by: 'admission webhook',
    remedy: 'change the rules of that webhook, or exempt this request from it',
  },
  {
    pattern: QUOTA_DENIAL,
    by: 'ResourceQuota',
    remedy: 'raise that quota, or delete objects that count against it',
  },
  {
    pattern: /violates PodSecurity|denied (?:the )?request/,
    by: 'admission control',
    remedy: 'comply with the admission rule in this error, or exempt this request from it',
  },
];

export function rejectionCause({ status, message, causes }: Refused): RejectionCause {
  if (causes.some(({ reason }) => reason === 'NamespaceTerminating'))
    return { kind: 'terminating' };
  if (isGuardDenial(message)) return { kind: 'guard' };
  for (const { pattern, by, remedy } of ADMISSION) {
    const match = pattern.exec(message);
    if (match) return { kind: 'admission', by: match[1] ? `${by} ${match[1]}` : by, remedy };
  }
  if (status !== 403) return { kind: 'other' };
  return { kind: 'authorization', remedy: roleRemedy(message) };
}

function roleRemedy(message: string): string | undefined {
  const [, verb, resource, group = '', namespace] = NOT_AUTHORIZED.exec(message) ?? [];
  if (verb === undefined || resource === undefined) return undefined;
  const role = namespace === undefined ? 'a ClusterRole' : `a Role in namespace ${namespace}`;
  return `bind ${role} with apiGroups ["${group}"], resources ["${resource}"], verbs ["${verb}"]`;
}

/** Whether the user lacks a permission. A 403 from admission control rejects the object rather than the user. */
export function lacksPermission(outcome: Outcome<unknown>): boolean {
  return outcome.kind === 'refused' && rejectionCause(outcome).kind === 'authorization';
}

/** Like {@link lacksPermission}, but false for a 403 that names no permission. */
export function isRbacDenial(refused: Refused): boolean {
  return lacksPermission(refused) && NOT_AUTHORIZED.test(refused.message);
}

/** Whether the 429 comes from a replica that drains with `--shutdown-send-retry-after`, rather than from a busy one. */
export function isShuttingDown({ status, message }: Refused): boolean {
  return status === 429 && message.includes('apiserver is shutting down');
}

export function isQuotaDenial({ status, message }: Refused): boolean {
  return status === 403 && QUOTA_DENIAL.test(message);
}

/** Whether a ResourceQuota has no room for another Lease, by its last count. */
export function isQuotaExceeded({ status, message }: Refused): boolean {
  return status === 403 && LEASE_QUOTA_EXCEEDED.test(message);
}

/** Whether the error comes from one of the rejections of {@link isQuotaExceeded} or {@link isQuotaConflict}. */
export function isQuotaError(error: unknown): boolean {
  const message = textOf(error);
  return LEASE_QUOTA_EXCEEDED.test(message) || message.includes(QUOTA_CONFLICT);
}

/** Whether a CREATE failed because concurrent requests changed the usage of the same ResourceQuota. */
export function isQuotaConflict({ status, message }: Refused): boolean {
  return status === 409 && message.includes(QUOTA_CONFLICT);
}
