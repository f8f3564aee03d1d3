import {
  reserve,
  type ReserveRequest,
  type ReserveResult,
} from '../../../../src/admin/commands/reserve/reserve.ts';
import {
  deleteSessions,
  unreserve,
  type Unreserved,
} from '../../../../src/admin/commands/reserve/unreserve.ts';
import { leaseName } from '../../../../src/protocol/lease-name.ts';
import type { VirtualProcess } from '../world/process.ts';

/** Runs `leasehold reserve` in a process with the option `isReservation`, which then exits. */
export async function runReserve(
  process: VirtualProcess,
  lock: string,
  request: Omit<ReserveRequest, 'name'>,
): Promise<ReserveResult> {
  process.meter.use(lock);
  try {
    return await reserve(process.context, { ...request, name: leaseName(lock) });
  } finally {
    await process.close();
    process.crash();
  }
}

/** Runs `leasehold unreserve` in the process, which then exits. */
export async function runUnreserve(
  process: VirtualProcess,
  lock: string,
  owner: string,
): Promise<Unreserved['kind']> {
  process.meter.use(lock);
  try {
    const result = await unreserve(process.casContext, lock, owner);
    await deleteSessions(process.casContext, result);
    return result.kind;
  } finally {
    process.crash();
  }
}
