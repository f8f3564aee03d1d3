import type { ClusterAccess } from './access.ts';
import { leasePath, until } from './helpers.ts';

/** The API server counts the requests that a policy has denied, and those for which an expression has failed. */
const CHECKS =
  /^apiserver_validating_admission_policy_check_total\{.*\bpolicy="([^"]+)".*\} (\S+)$/gm;

/** The chart's policy for the operator's Leases, under any release name. */
export const LEASE_POLICY = /-operator-leases\b/;

/** Detects denials by the API server's own count, because the operator retries a denied write or leaves it to a TTL. */
export class PolicyDenials {
  readonly #cluster: ClusterAccess;
  readonly #policies: RegExp;
  #accepted = new Map<string, number>();

  /** @param policies - matches the names of the admission policies */
  constructor(cluster: ClusterAccess, policies: RegExp) {
    this.#cluster = cluster;
    this.#policies = policies;
  }

  /** Accepts the denials so far, which a test has provoked. */
  async accept(): Promise<void> {
    this.#accepted = await this.#counts();
  }

  /** Waits until the policy for Leases applies to this user, who may create Leases. Accepts the denial that shows it. */
  async untilEnforced(namespace: string, token: string): Promise<void> {
    const path = `${leasePath(namespace)}?dryRun=All`;
    const probe = { metadata: { name: 'probe' } };
    await until(
      () => this.#cluster.request<{ message?: string }>('POST', path, probe, { token }),
      ({ body }) => LEASE_POLICY.test(body.message ?? ''),
    );
    await this.accept();
  }

  /** @throws Error if a policy has denied a request, or has failed, since the last {@link accept} */
  async check(): Promise<void> {
    const denying = [...(await this.#counts())]
      .filter(([policy, count]) => count > (this.#accepted.get(policy) ?? 0))
      .map(([policy]) => policy);
    if (denying.length > 0) throw new Error(`${denying.join()} denied a request, or failed`);
  }

  async #counts(): Promise<Map<string, number>> {
    const counts = new Map<string, number>();
    for (const [, policy = '', count] of (await this.#cluster.metrics()).matchAll(CHECKS)) {
      if (this.#policies.test(policy))
        counts.set(policy, (counts.get(policy) ?? 0) + Number(count));
    }
    return counts;
  }
}
