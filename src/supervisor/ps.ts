import { spawnSync } from 'node:child_process';

const TIMEOUT_MS = 1_000;

/** Returns what `ps` prints in these columns for a process, or nothing. It serves systems without `/proc`, as macOS. */
export function psColumns(id: number, ...columns: readonly string[]): string {
  const words = [...columns.flatMap((column) => ['-o', `${column}=`]), '-p', String(id)];
  const { status, stdout } = spawnSync('ps', words, { encoding: 'utf8', timeout: TIMEOUT_MS });
  return status === 0 ? stdout.trim() : '';
}
