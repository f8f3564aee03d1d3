import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import type { CommandLine } from './watchdog/watchdog-messages.ts';

/** The shell needs this long at most to give the terminal to a command. */
const LONGEST_MOVE_MS = 1_000;

/** Needed to run a command in the terminal. Small images do not have it. */
export const SHELL = '/bin/sh';

/**
 * What the command reads. It gets the terminal only if both stdin and stdout are one: in `leasehold
 * exec ... | less`, `less` needs it.
 */
export function inputOfCommand(): CommandLine['input'] {
  if (!isatty(0)) return 'inherit';
  if (!isForeground()) return 'none';
  return isatty(1) && existsSync(SHELL) ? 'terminal' : 'inherit';
}

/** Whether a process is in the foreground of its terminal. `true` if unknown. */
export function isForeground(id = 'self'): boolean {
  const [, , group, , , foregroundGroup] = statusOf(id);
  return group === foregroundGroup;
}

/** Waits until the shell has given the terminal to the command, which may look at once whether it has it. */
export async function untilForeground(id: string): Promise<void> {
  const until = performance.now() + LONGEST_MOVE_MS;
  while (!isForeground(id) && performance.now() < until) await delay(1);
}

/** Whether a shell can continue this process after it has stopped. If the process leads its session, there is none. */
export function canBeResumed(): boolean {
  const [, , , session] = statusOf('self');
  return session !== String(process.pid);
}

/**
 * Whether this process is a job of a shell, in a process group of its own. Only then does the shell
 * notice that it stops. A script does not, and would wait forever.
 */
export function isJob(): boolean {
  const [, , group, session] = statusOf('self');
  const [, , groupOfParent, sessionOfParent] = statusOf(String(process.ppid));
  if (groupOfParent === undefined) return canBeResumed();
  return groupOfParent !== group && sessionOfParent === session;
}

/** The fields of `/proc/<id>/stat` from the third one on; none without `/proc` or without such a process. */
export function statusOf(id: string): string[] {
  try {
    const stat = readFileSync(`/proc/${id}/stat`, 'latin1');
    // The second field, the name in parentheses, may contain spaces and parentheses.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  } catch {
    return [];
  }
}

/**
 * Runs a command in its own process group in the foreground of the terminal. Only a process in the
 * terminal's session can do that. Node cannot, but a POSIX shell with job control can.
 *
 * The job writes its process id, which is also its group, to file descriptor 3, and starts after it
 * has read a line from 4. Descriptor 5 is the command's stderr; that of the shell has to be the
 * terminal, as bash looks for it there. The job starts in the background and is then moved to the
 * front, as bash, unlike dash, gives the terminal to a job of a script only that way.
 *
 * If the job was stopped (status 128 plus a signal from 17 to 22), the shell reports that and reads
 * how to continue. This is no loop, as bash leaves a loop when a job stops.
 */
export const TERMINAL_SCRIPT = `
set -m
sh -c 'echo "$$" >&3; read -r go <&4 || exit 1; exec 3>&- 4<&-; exec "$@" 2>&5 5>&-' leasehold "$@" &
follow() {
  if [ "$1" = fg ]; then fg >/dev/null; else bg >/dev/null; wait %%; fi
  status=$?
  [ "$status" -ge 145 ] && [ "$status" -le 150 ] && jobs %% >/dev/null 2>&1 || exit "$status"
  echo stopped >&3
  read -r where <&4 || exit 1
  follow "$where"
}
follow fg
`;
