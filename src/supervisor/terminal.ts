import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { liveProcess, selfAndParent, type LiveProcess } from './procfs.ts';
import type { CommandLine } from './watchdog/watchdog-messages.ts';

/** How long to wait for the shell to move a command to the foreground. */
const FOREGROUND_TIMEOUT_MS = 1_000;

/** The shell that runs a command in the terminal. This file may be missing, for example in minimal container images. */
export const SHELL = '/bin/sh';

/**
 * Chooses the command's stdin. The command takes over the terminal only if both stdin and stdout are terminals. In a
 * pipeline such as `leasehold exec ... | less`, the last program needs the terminal.
 */
export function inputOfCommand(): CommandLine['input'] {
  if (!isatty(0)) return 'inherit';
  if (!isForeground()) return 'none';
  return isatty(1) && existsSync(SHELL) ? 'terminal' : 'inherit';
}

/** Whether this process is in the foreground of its terminal. `true` if unknown. */
export function isForeground(): boolean {
  return !isInBackground(selfAndParent().self);
}

function isInBackground(one: LiveProcess | undefined): boolean {
  return one !== undefined && one.group !== one.foregroundGroup;
}

/**
 * Waits until the shell has moved the process to the foreground. The command must not start earlier, because some
 * commands check at startup that they are in the foreground.
 */
export async function untilForeground(id: number): Promise<void> {
  const until = performance.now() + FOREGROUND_TIMEOUT_MS;
  while (isInBackground(liveProcess(id)) && performance.now() < until) await delay(1);
}

/**
 * Whether a job control shell can resume this process after SIGSTOP. That is not the case if this process is the leader
 * of its Unix session.
 */
export function canBeResumed(): boolean {
  const { self } = selfAndParent();
  return self === undefined || self.session !== self.id;
}

/**
 * Whether this process is a job of an interactive shell, with its own process group. Only such a shell notices when the
 * process is suspended. A parent script would not notice, and would wait forever.
 */
export function isJob(): boolean {
  const { self, parent } = selfAndParent();
  if (!self || !parent) return canBeResumed();
  return parent.group !== self.group && parent.session === self.session;
}

/**
 * A shell script that runs a command in its own process group, in the foreground of the terminal. Node cannot do that.
 * A POSIX shell with job control can, if the shell runs in the terminal's session.
 *
 * The shell job writes its PID, which is also its process group, to file descriptor 3. The job then waits for a line on
 * descriptor 4, and starts the command. The command's stderr is passed as descriptor 5, because bash needs the terminal
 * as the shell's stderr. The job starts in the background and is then moved to the foreground. In a script, bash gives
 * a job the terminal only that way; dash has no such restriction.
 *
 * A status from 145 to 150 (128 plus the signal) means that the job was suspended. The script then writes `stopped` to
 * descriptor 3, and reads `fg` or `bg` from descriptor 4. The script uses recursion, because bash exits a loop when a
 * job is suspended.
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
