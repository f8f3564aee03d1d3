import { builtins } from '../util/builtins.ts';
import type { Lease } from '../protocol/lease.ts';

/**
 * Returns the path of the file in which a Lease is cached for the supervisor.
 *
 * @param path - the file in which the process lists its locks and terms
 * @param slot - the position of the lock or term in that file
 */
export function leasePath(path: string, slot: number): string {
  return `${path}.${slot}`;
}

/**
 * Serializes a Lease with a checksum. If the process is killed during a write, the file may contain a mix of two
 * versions. The checksum lets the supervisor detect this. Sending such a mixed Lease to the API server could lose
 * changes.
 */
export function withChecksum(lease: Lease): string {
  const text = JSON.stringify(lease);
  return `${builtins.zlib.crc32(text)}\n${text}`;
}

/** Parses a Lease file. Returns undefined if the checksum does not match. */
export function parseChecksummed(file: string): Lease | undefined {
  const end = file.indexOf('\n');
  const text = file.slice(end + 1);
  return end > 0 && file.slice(0, end) === String(builtins.zlib.crc32(text))
    ? (JSON.parse(text) as Lease)
    : undefined;
}
