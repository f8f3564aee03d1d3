import { leaseName } from '../../protocol/lease-name.ts';

export interface ServiceNames {
  /** The Lease that marks the service as existing. The first server creates it. */
  readonly service: string;
  /**
   * The name under which the servers divide the partitions with `shards()`. It is the name prefix of their membership
   * group and of the partition locks.
   */
  readonly shards: string;
  readonly partition: (number: number) => string;
}

/** The value of the role label of Leases that only lock servers write. */
export const SERVER_ROLE = 'server';

const MEMBERS = '.members';

/**
 * Returns the Lease names of a lock service. They share one prefix, the Lease name that a lock called `name` would
 * have, so each name can be derived from any other.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function serviceNames(name: string): ServiceNames {
  const service = `${leaseName(name).lease}.server`;
  const partition = (number: number): string =>
    leaseName(`${service}.partition-${String(number)}`).lease;
  partition(99);
  return { service: leaseName(service).lease, shards: service, partition };
}

/**
 * Returns the name of the membership group that the lock servers of a service join. Clients watch it to discover the
 * servers.
 */
export function membersOf(name: string): string {
  return `${serviceNames(name).shards}${MEMBERS}`;
}

/**
 * The inverse of {@link membersOf}: returns the service name, or undefined if the Lease is not the group of a lock
 * service. If the original name was not a valid Lease name, the result is its sanitized form, which identifies the same
 * service.
 */
export function serviceOfMembers(lease: string): string | undefined {
  const suffix = `.server${MEMBERS}`;
  return lease.endsWith(suffix) ? lease.slice(0, -suffix.length) : undefined;
}
