/** Node resets an ignored SIGHUP at its start, and again for each child. This module restores the effect of `nohup`. */
import { closeSync, constants, existsSync, openSync } from 'node:fs';
import { isatty } from 'node:tty';
import { unlessThrown } from '../util/errors.ts';
import { throughShell, type Invocation } from './exact-environment.ts';
import { isHelperShell } from './helper-shell.ts';
import { ignoresSignal, liveProcess } from './procfs.ts';
import { SHELL } from './terminal.ts';

/** Tells a nested leasehold, whose parent is a process of ours and so shows nothing. */
const IGNORED_VARIABLE = 'LEASEHOLD_IGNORES_SIGHUP';

/**
 * Whether this process and its command ignore SIGHUP. They do if the parent ignores it, or if there is a controlling
 * terminal but no standard stream is one, as after `nohup`.
 */
export function ignoresHangup(): boolean {
  if (IGNORED_VARIABLE in process.env) return true;
  const parent = liveProcess(process.ppid)?.id;
  if (parent !== undefined && ignoresSignal(parent, 'SIGHUP') && !isHelperShell(parent))
    return true;
  return ![0, 1, 2].some(isatty) && hasControllingTerminal();
}

/**
 * Returns an invocation like that of {@link throughShell}, which runs the command in the same process with SIGHUP
 * ignored. `nohup` is no use, because it redirects the streams that are terminals.
 */
export function withHangupIgnored(invocation: Invocation): Invocation {
  if (!existsSync(SHELL)) return invocation;
  const { words, environment } = throughShell({
    ...invocation,
    environment: { ...invocation.environment, [IGNORED_VARIABLE]: '1' },
  });
  return { words: [SHELL, '-c', 'trap "" HUP; exec "$@"', 'leasehold', ...words], environment };
}

export function hasControllingTerminal(): boolean {
  const fd = unlessThrown(() => openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK));
  if (fd !== undefined) closeSync(fd);
  return fd !== undefined;
}
