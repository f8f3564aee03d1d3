/** Inspects other processes: through `/proc` where it exists, because small images have no `ps`, and else with `ps`. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync } from 'node:fs';

const HAS_PROC = existsSync('/proc/self/stat');

interface ProcessRow {
  readonly pid: number;
  readonly parent: number;
  readonly state: string;
}

/** Returns the state of the main thread, such as `S`, `T` or `Z`. The result is empty if the process does not exist. */
export function stateOf(pid: number): string {
  if (!HAS_PROC) return listWithPs().find((row) => row.pid === pid)?.state ?? '';
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    return stat.charAt(stat.lastIndexOf(')') + 2);
  } catch {
    return '';
  }
}

/** Whether the process has threads besides its main thread. Without `/proc`, the result is false. */
export function hasOtherThreads(pid: number): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`).length > 1;
  } catch {
    return false;
  }
}

/** Returns the child processes of `pid`, including zombies. */
export function childIdsOf(pid: number): number[] {
  if (!HAS_PROC) return listWithPs().flatMap((row) => (row.parent === pid ? row.pid : []));
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1')
    .split(' ')
    .filter((id) => id.trim() !== '')
    .map(Number);
}

/** Lists all processes, with flags that `ps` has on both macOS and Linux. */
export function listWithPs(): ProcessRow[] {
  const columns = ['pid=', 'ppid=', 'state='].flatMap((column) => ['-o', column]);
  const table = execFileSync('ps', ['-A', ...columns], { encoding: 'latin1' });
  return [...table.matchAll(/^ *(\d+) +(\d+) +(\S)/gm)].map(([, pid, parent, state = '']) => ({
    pid: Number(pid),
    parent: Number(parent),
    state,
  }));
}
