import { isLeaseholdError, type Leasehold } from '../../index.ts';

/** A health result in the format of `@nestjs/terminus`. */
export type LeaseholdHealth<Key extends string> = Readonly<
  Record<Key, { readonly status: 'up' } | { readonly status: 'down'; readonly message: string }>
>;

/**
 * A health indicator for `@nestjs/terminus`. It reports whether this process can reach the API server and read Leases.
 * Use it only in a readiness probe. A liveness probe would restart the container, which does not fix the problem.
 */
export class LeaseholdHealthIndicator {
  readonly #leasehold: Leasehold;

  /** @internal */
  constructor(leasehold: Leasehold) {
    this.#leasehold = leasehold;
  }

  /**
   * Sends one GET request.
   *
   * @param key - the key of the result in the health report
   */
  async isHealthy<const Key extends string = 'leasehold'>(
    key = 'leasehold' as Key,
  ): Promise<LeaseholdHealth<Key>> {
    try {
      // `candidates()` reads one Lease, which tests the connection. It also succeeds if the Lease does not exist.
      await this.#leasehold.election('leasehold-health').candidates();
      return { [key]: { status: 'up' } } as LeaseholdHealth<Key>;
    } catch (error) {
      if (!isLeaseholdError(error)) throw error;
      return { [key]: { status: 'down', message: error.message } } as LeaseholdHealth<Key>;
    }
  }
}
