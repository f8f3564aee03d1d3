import { errorOf } from '../../../kube/status-error.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import type { WaitingPod } from '../../../protocol/pod-lock/locking-pod.ts';
import type { LockRecord } from '../../../protocol/record.ts';
import type { Context } from '../../context.ts';

/** How long the result of a SubjectAccessReview is cached. */
const REVIEW_TTL_MS = 60_000;
const MAX_REVIEWS = 5_000;
/**
 * The RBAC verbs on Leases that the Pod's ServiceAccount must have. The Pod would need the same verbs to take the lock
 * with the library.
 */
const VERBS = ['create', 'update'];

/** `unreviewable` means that the operator itself may not create SubjectAccessReviews. */
type Verdict = 'allowed' | 'denied' | 'unreviewable';

/**
 * Checks whether a Pod may use a lock in another namespace. The operator writes the Leases on behalf of the Pod.
 * Without this check, the Pod could use the operator's permissions to take locks in other namespaces.
 */
export class LockAccess {
  readonly #context: Pick<Context, 'requests' | 'clock'>;
  readonly #reviews = new Map<string, { readonly verdict: Verdict; readonly at: number }>();

  constructor(context: Pick<Context, 'requests' | 'clock'>) {
    this.#context = context;
  }

  /** Returns the last known result, however old it is. Undefined if the Pod's access was never reviewed. */
  lastVerdict(pod: WaitingPod): Verdict | undefined {
    return isOwnNamespace(pod) ? 'allowed' : this.#reviews.get(keyOf(pod))?.verdict;
  }

  /** Whether messages about the Pod may name other users of the lock. A Pod gets an entry only after a review. */
  mayInspect(pod: WaitingPod, record: LockRecord | undefined): boolean {
    const verdict = this.lastVerdict(pod);
    if (verdict !== undefined) return verdict === 'allowed';
    return record?.queue.some((entry) => podOfEntry(entry)?.uid === pod.uid) ?? false;
  }

  /** Sends SubjectAccessReviews, unless the lock is in the Pod's namespace or a recent result is cached. */
  async isAllowed(pod: WaitingPod): Promise<boolean> {
    if (isOwnNamespace(pod)) return true;
    const { clock } = this.#context;
    const cached = this.#reviews.get(keyOf(pod));
    if (cached && clock.now() - cached.at < REVIEW_TTL_MS) return cached.verdict === 'allowed';
    const results = await Promise.all(VERBS.map((verb) => this.#review(pod, verb)));
    const verdict = results.find((result) => result !== 'allowed') ?? 'allowed';
    if (this.#reviews.size >= MAX_REVIEWS) this.#reviews.clear();
    this.#reviews.set(keyOf(pod), { verdict, at: clock.now() });
    return verdict === 'allowed';
  }

  async #review(
    { namespace, serviceAccount, request }: WaitingPod,
    verb: string,
  ): Promise<Verdict> {
    const review = await this.#context.requests.request<{ status?: { allowed?: unknown } | null }>({
      method: 'POST',
      path: '/apis/authorization.k8s.io/v1/subjectaccessreviews',
      body: {
        apiVersion: 'authorization.k8s.io/v1',
        kind: 'SubjectAccessReview',
        spec: {
          user: `system:serviceaccount:${namespace}:${serviceAccount}`,
          groups: [
            'system:serviceaccounts',
            `system:serviceaccounts:${namespace}`,
            'system:authenticated',
          ],
          resourceAttributes: {
            namespace: request.namespace,
            verb,
            group: 'coordination.k8s.io',
            resource: 'leases',
          },
        },
      },
    });
    if (review.kind === 'done') return review.body.status?.allowed === true ? 'allowed' : 'denied';
    // Do not throw if the operator may not create the review. This Pod would otherwise block all later Pods in the
    // queue.
    if (review.kind === 'refused' && review.status === 403) return 'unreviewable';
    throw errorOf(review, `review the access of ServiceAccount ${namespace}/${serviceAccount}`);
  }
}

function isOwnNamespace({ namespace, request }: WaitingPod): boolean {
  return request.namespace === namespace;
}

function keyOf({ namespace, serviceAccount, request }: WaitingPod): string {
  return `${namespace}/${serviceAccount} ${request.namespace}`;
}
