import { Option, type Command } from 'commander';
import { milliseconds } from '../util/duration.ts';
import { ignoresHangup } from '../supervisor/hangup.ts';
import type { SignalPolicy } from '../supervisor/watchdog/watchdog-messages.ts';

/** The flags of `exec` and `elect` that control how their command is cancelled. */
export interface SignalFlags {
  readonly forwardTo?: SignalPolicy['forwardTo'];
  readonly cleanupTimeout: string;
}

/** Leaves time to release the lock within a Pod's default termination grace period of 30 s. */
const DEFAULT_CLEANUP_TIMEOUT = '25s';

export function addSignalOptions(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--forward-to <target>',
        "forward signals to the command's process group, or to the command alone (default: the group, but SIGTERM first to a command that is no shell)",
      ).choices(['group', 'command']),
    )
    .option(
      '--cleanup-timeout <duration>',
      'if SIGTERM kills the command, how long to wait for its child processes that handle the signal',
      DEFAULT_CLEANUP_TIMEOUT,
    );
}

/** @throws LeaseholdError `INVALID_ARGUMENT` */
export function signalPolicyOf({ forwardTo, cleanupTimeout }: SignalFlags): SignalPolicy {
  const cleanupTimeoutMs = milliseconds(cleanupTimeout, '--cleanup-timeout');
  return { forwardTo, cleanupTimeoutMs, ignoresHangup: ignoresHangup() };
}
