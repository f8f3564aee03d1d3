import { leaseName } from '../../protocol/lease-name.ts';

export interface ServiceNames {
  /** The Lease that marks the service as existing. The first server creates it. */
  readonly service: string;
  /**
   * The name that the servers pass to `shards()` to divide the partitions. The names of the servers' membership group
   * and of the partition locks start with this name.
   */
  readonly shards: string;
  readonly partition: (number: number) => string;
}

/** The value of the role label on the Leases of a lock service. Only lock servers write those Leases. */
export const SERVER_ROLE = 'server';

const MEMBERS = '.members';

/**
 * Returns the Lease names of a lock service. All names start with the same prefix: `name`, converted to a valid Lease
 * name. So each name can be derived from any other.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function serviceNames(name: string): ServiceNames {
  const service = `${leaseName(name).lease}.server`;
  const partition = (number: number): string => leaseName(`${service}.partition-${number}`).lease;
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
 * service. A service name that is not a valid Lease name is returned in its sanitized form. That form identifies the
 * same service.
 */
export function serviceOfMembers(lease: string): string | undefined {
  const suffix = `.server${MEMBERS}`;
  return lease.endsWith(suffix) ? lease.slice(0, -suffix.length) : undefined;
}
