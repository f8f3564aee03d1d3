import { builtins } from '../util/builtins.ts';
import type { Lease } from '../protocol/lease.ts';

/** Returns the path of the file that caches the Lease for a slot of an announcement file. */
export function leasePath(path: string, slot: number): string {
  return `${path}.${String(slot)}`;
}

/**
 * Serializes a Lease with a checksum. If the process is killed during the write, the file may mix two versions. Such a
 * file must not be used, because a write based on it would lose changes.
 */
export function withChecksum(lease: Lease): string {
  const text = JSON.stringify(lease);
  return `${String(builtins.zlib.crc32(text))}\n${text}`;
}

/** Parses a Lease file. Returns undefined if the checksum does not match. */
export function parseChecksummed(file: string): Lease | undefined {
  const end = file.indexOf('\n');
  const text = file.slice(end + 1);
  return end > 0 && file.slice(0, end) === String(builtins.zlib.crc32(text))
    ? (JSON.parse(text) as Lease)
    : undefined;
}
