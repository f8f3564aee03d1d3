import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import { unusedFds } from './descriptors.ts';
import { ignoresSignal, liveProcess, selfAndParent, type LiveProcess } from './procfs.ts';
import { psColumns } from './ps.ts';
import type { CommandLine } from './watchdog/watchdog-messages.ts';

/** How long to wait for the shell to move a command to the foreground. */
const FOREGROUND_TIMEOUT_MS = 1_000;

/** The shell that runs a command in the terminal. This file may be missing, for example in minimal container images. */
export const SHELL = '/bin/sh';

/** The descriptors that {@link SHELL} needs besides those of the command. dash can name only those up to 9. */
export const SHELL_FDS = unusedFds(3);

/**
 * Chooses the command's stdin. The command takes over the terminal only if both stdin and stdout are terminals. In a
 * pipeline such as `leasehold exec ... | less`, the last program needs the terminal.
 */
export function inputOfCommand(): CommandLine['input'] {
  if (!isatty(0)) return 'inherit';
  const hasTerminal = isForeground();
  if (hasTerminal === false) return 'none';
  const hasShell = existsSync(SHELL) && SHELL_FDS.every((fd) => fd <= 9);
  // In doubt, leave the terminal alone: the user's shell exits if a background job takes it.
  return hasTerminal && isatty(1) && hasShell ? 'terminal' : 'inherit';
}

/** Whether a process is in the foreground of its terminal, or undefined if that is unknown. */
export function isForeground(id = process.pid): boolean | undefined {
  const one = id === process.pid ? selfAndParent().self : liveProcess(id);
  if (one) return !isInBackground(one);
  const [group, foregroundGroup] = psColumns(id, ['pgid', 'tpgid']).match(/-?\d+/g) ?? [];
  return group === undefined ? undefined : group === foregroundGroup;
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
 * Whether SIGTSTP may suspend this process. No shell could resume the leader of a Unix session. And without leasehold,
 * the command of a script that ignores the signal would ignore it too.
 */
export function maySuspend(): boolean {
  const { self } = selfAndParent();
  if (self && self.session === self.id) return false;
  const group = liveProcess(process.pid)?.group;
  if (group === undefined) return true;
  const callers = [group, process.ppid].filter((id) => liveProcess(id)?.group === group);
  return !callers.some((id) => ignoresSignal(id, 'SIGTSTP'));
}

/**
 * Stops this process together with the calling script, as the terminal would. Returns when they continue, or at once if
 * no shell could resume them: the kernel then discards these signals, unlike SIGSTOP.
 */
export function suspendOwnGroup(signal: 'SIGTSTP' | number): void {
  const listeners = process.listeners('SIGTSTP');
  process.removeAllListeners('SIGTSTP');
  process.kill(0, signal);
  for (const listener of listeners) process.on('SIGTSTP', listener);
}
