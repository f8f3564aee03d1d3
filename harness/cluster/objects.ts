import { randomUUID } from 'node:crypto';
import { eventually } from '../process/program.ts';
import type { ApiClient } from './client.ts';

export type Subject =
  | { readonly kind: 'User'; readonly name: string }
  | { readonly kind: 'ServiceAccount'; readonly name: string; readonly namespace: string };

export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
  readonly resourceNames?: readonly string[];
}

const rbacGroup = 'rbac.authorization.k8s.io';

/** Grants `rules` to `subject` in one namespace. Resolves when the permissions are effective. */
export async function grant(
  client: ApiClient,
  namespace: string,
  subject: Subject,
  rules: readonly PolicyRule[],
): Promise<void> {
  const base = `/apis/${rbacGroup}/v1/namespaces/${namespace}`;
  const name = `test-${randomUUID().slice(0, 8)}`;
  await client.expect('POST', `${base}/roles`, { metadata: { name }, rules });
  await client.expect('POST', `${base}/rolebindings`, {
    metadata: { name },
    roleRef: { apiGroup: rbacGroup, kind: 'Role', name },
    subjects: [subject.kind === 'ServiceAccount' ? subject : { apiGroup: rbacGroup, ...subject }],
  });
  // The authorizer reads from a watch cache, which lags by a few milliseconds.
  for (const rule of rules) {
    await eventually(`the role ${name}`, () => isAllowed(client, namespace, subject, rule));
  }
}

async function isAllowed(
  client: ApiClient,
  namespace: string,
  subject: Subject,
  rule: PolicyRule,
): Promise<boolean> {
  const [resource, subresource] = rule.resources[0]?.split('/') ?? [];
  const review = await client.expect<{ status: { allowed: boolean } }>(
    'POST',
    '/apis/authorization.k8s.io/v1/subjectaccessreviews',
    {
      spec: {
        user: userName(subject),
        resourceAttributes: {
          namespace,
          group: rule.apiGroups[0],
          resource,
          subresource,
          verb: rule.verbs[0],
          name: rule.resourceNames?.[0],
        },
      },
    },
  );
  return review.status.allowed;
}

function userName(subject: Subject): string {
  return subject.kind === 'ServiceAccount'
    ? `system:serviceaccount:${subject.namespace}:${subject.name}`
    : subject.name;
}
