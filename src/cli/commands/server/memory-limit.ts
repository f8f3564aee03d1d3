import { invalid } from '../../../util/errors.ts';

const UNIT_BYTES: Readonly<Record<string, number>> = { M: 1e6, G: 1e9, Mi: 2 ** 20, Gi: 2 ** 30 };

/**
 * The memory limit of a lock server in bytes: `--memory-limit`, otherwise the cgroup limit, otherwise Infinity.
 *
 * @param cgroupBytes - 0 if there is no limit, or if it cannot be read
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function memoryLimitOf(
  flag: string | undefined,
  cgroupBytes = process.constrainedMemory(),
): number {
  if (flag === undefined) return cgroupBytes > 0 ? cgroupBytes : Infinity;
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)([MG]i?)$/.exec(flag) ?? [];
  const bytes = Number(amount) * (UNIT_BYTES[unit] ?? NaN);
  if (bytes > 0) return bytes;
  throw invalid(`--memory-limit must be an amount such as 512Mi or 2Gi, not '${flag}'`);
}
