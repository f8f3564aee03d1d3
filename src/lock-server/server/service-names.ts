import { leaseName } from '../../protocol/lease-name.ts';

export interface ServiceNames {
  /** Exists since its first server began. */
  readonly service: string;
  /** What the servers share by `shards`, whose group and locks have names that begin with this. */
  readonly shards: string;
  readonly partition: (number: number) => string;
}

/** The value of the role label of Leases that only lock servers write. */
export const SERVER_ROLE = 'server';

const MEMBERS = '.members';

/**
 * All names begin with that of the Lease which a lock of this name would have. So whoever knows one of them knows the others.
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

/** The group of its servers, which clients follow. */
export function membersOf(name: string): string {
  return `${serviceNames(name).shards}${MEMBERS}`;
}

/** The name of the service whose servers this Lease lists, if it does. Both names stand for the same service. */
export function serviceOfMembers(lease: string): string | undefined {
  const suffix = `.server${MEMBERS}`;
  return lease.endsWith(suffix) ? lease.slice(0, -suffix.length) : undefined;
}
