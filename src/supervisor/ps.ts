import { spawnSync } from 'node:child_process';

/** On a busy machine, `ps` can take seconds. */
const TIMEOUT_MS = 10_000;

/** Returns what `ps` prints in these columns for a process, or nothing. It serves systems without `/proc`, as macOS. */
export function psColumns(id: number, columns: readonly string[], timeoutMs = TIMEOUT_MS): string {
  const words = [...columns.flatMap((column) => ['-o', `${column}=`]), '-p', String(id)];
  const { status, stdout } = spawnSync('ps', words, {
    encoding: 'utf8',
    timeout: timeoutMs,
    // Ctrl-Z may stop `ps`, which then survives SIGTERM.
    killSignal: 'SIGKILL',
  });
  return status === 0 ? stdout.trim() : '';
}
