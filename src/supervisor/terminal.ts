import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import type { CommandLine } from './watchdog/watchdog-messages.ts';

/** How long to wait for the shell to move a command to the foreground. */
const FOREGROUND_TIMEOUT_MS = 1_000;

/** Needed to run a command in the terminal. Minimal container images have no shell. */
export const SHELL = '/bin/sh';

/**
 * Chooses the command's stdin. The command gets the terminal only if both stdin and stdout are terminals: in
 * `leasehold exec ... | less`, `less` needs it.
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

/**
 * Waits until the shell has moved the command to the foreground, because the command may check that as soon as it
 * starts.
 */
export async function untilForeground(id: string): Promise<void> {
  const until = performance.now() + FOREGROUND_TIMEOUT_MS;
  while (!isForeground(id) && performance.now() < until) await delay(1);
}

/** Whether a shell can resume this process after it is stopped. A session leader has no such shell. */
export function canBeResumed(): boolean {
  const [, , , session] = statusOf('self');
  return session !== String(process.pid);
}

/**
 * Whether this process is a shell job with its own process group. Only then does the shell notice when the process is
 * stopped. A script would wait forever.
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
 * Runs a command in its own process group in the foreground of the terminal. Only a process in the terminal's session
 * can do that. Node cannot, but a POSIX shell with job control can.
 *
 * The job writes its PID, which is also its process group, to file descriptor 3, and starts after it has read a line
 * from descriptor 4. Descriptor 5 is the command's stderr, because bash expects the terminal on its own stderr. The job
 * starts in the background and is then moved to the foreground: unlike dash, bash gives the terminal to a script's job
 * only that way.
 *
 * If the job is stopped (status 128 plus a signal from 17 to 22), the shell reports that and reads how to resume it.
 * The script uses recursion, because bash leaves a loop when a job stops.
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
