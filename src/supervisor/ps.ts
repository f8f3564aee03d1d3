import { spawnSync } from 'node:child_process';

/** Returns what `ps` prints in these columns for a process, or nothing. It serves systems without `/proc`, as macOS. */
export function psColumns(id: number, columns: readonly string[], timeoutMs?: number): string {
  const words = [...columns.flatMap((column) => ['-o', `${column}=`]), '-p', String(id)];
  const { status, stdout } = spawnSync('ps', words, { encoding: 'utf8', timeout: timeoutMs });
  return status === 0 ? stdout.trim() : '';
}
