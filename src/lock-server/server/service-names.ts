import { leaseName } from '../../protocol/lease-name.ts';

export interface ServiceNames {
  /** The Lease that marks the service as existing. The first server creates it. */
  readonly service: string;
  /** The name that the servers pass to `shards`. It is the prefix of their group and of their partition locks. */
  readonly shards: string;
  readonly partition: (number: number) => string;
}

/** The value of the role label of Leases that only lock servers write. */
export const SERVER_ROLE = 'server';

const MEMBERS = '.members';

/**
 * Returns the Lease names of a service. All start with the Lease name of a lock called `name`, so each can be derived
 * from any other.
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

/** The name of the group of the service's servers, which clients watch. */
export function membersOf(name: string): string {
  return `${serviceNames(name).shards}${MEMBERS}`;
}

/**
 * The inverse of {@link membersOf}; undefined for other Leases. The result may differ from the original name, but
 * identifies the same service.
 */
export function serviceOfMembers(lease: string): string | undefined {
  const suffix = `.server${MEMBERS}`;
  return lease.endsWith(suffix) ? lease.slice(0, -suffix.length) : undefined;
}
