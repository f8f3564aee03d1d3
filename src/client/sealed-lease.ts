import { builtins } from '../util/builtins.ts';
import type { Lease } from '../protocol/lease.ts';

/** The file with the Lease that contains the attempt or term in a slot of an announcement. */
export function leasePath(path: string, slot: number): string {
  return `${path}.${String(slot)}`;
}

/**
 * A Lease with a mark at its end. If the process is killed while it writes, the file may contain
 * parts of two versions. These must not be used, as the next write would lose changes.
 */
export function sealed(lease: Lease): string {
  const text = JSON.stringify(lease);
  return `${String(builtins.zlib.crc32(text))}\n${text}`;
}

/** Undefined if it was not written completely. */
export function unsealed(file: string): Lease | undefined {
  const end = file.indexOf('\n');
  const text = file.slice(end + 1);
  return end > 0 && file.slice(0, end) === String(builtins.zlib.crc32(text))
    ? (JSON.parse(text) as Lease)
    : undefined;
}
