import { spawn, type ChildProcess } from 'node:child_process';
import { isatty } from 'node:tty';
import { Supervisor } from './supervisor.ts';
import { notStarted } from '../cli-runtime/exit-code-of.ts';
import { markInterrupted } from '../cli-runtime/exit.ts';
import { exitCodeOfSignal } from '../cli-runtime/exit-codes.ts';
import { FORWARDED_SIGNALS } from '../cli-runtime/signal-receiver.ts';
import { printMessage } from '../cli-runtime/stderr.ts';
import { INHERITED_FDS } from './descriptors.ts';
import { ignoresHangup, withHangupIgnored } from './hangup.ts';
import { stdioWith } from './stdio.ts';
import { isForeground } from './terminal.ts';

/**
 * Runs the command until it exits, then releases its locks. Resolves with the exit code.
 *
 * @param environment - environment variables of the command
 */
export function superviseCommand(
  words: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  // Install the signal handlers before the command starts. Otherwise a signal could kill the supervisor and leave the
  // command running.
  let child: ChildProcess | undefined;
  const shutdown = forwardSignals(() => child);
  const start = (variables: NodeJS.ProcessEnv): ChildProcess => {
    const plain = { words, environment: { ...environment, ...variables } };
    const invocation = ignoresHangup() ? withHangupIgnored(plain) : plain;
    const [command = '', ...args] = invocation.words;
    const env = invocation.environment;
    return (child = spawn(command, args, { stdio: stdioWith(INHERITED_FDS), env }));
  };
  return supervise(words[0] ?? '', start, shutdown);
}

/**
 * Runs one process until it exits, then releases its locks. Resolves with the exit code.
 *
 * @param command - the name of the process, for messages
 * @param start - starts the process with these additional environment variables
 * @param shutdown - aborts when a signal requests the shutdown of the process
 * @param shutdownTimeoutMs - how long to try to release the locks after a shutdown request
 */
export async function supervise(
  command: string,
  start: (variables: NodeJS.ProcessEnv) => ChildProcess,
  shutdown: AbortSignal,
  shutdownTimeoutMs?: number,
): Promise<number> {
  const supervisor = new Supervisor(printMessage, shutdownTimeoutMs);
  let child: ChildProcess;
  try {
    child = start(supervisor.variables);
  } catch (error) {
    // `spawn` throws some errors synchronously. The other errors arrive as an `error` event.
    await supervisor.ended(shutdown);
    return notStarted(command, error as NodeJS.ErrnoException);
  }
  if (child.pid !== undefined) supervisor.started(child.pid);
  const code = await exitCodeOf(child, command);
  await supervisor.ended(shutdown);
  return code;
}

export function exitCodeOf(child: ChildProcess, command: string): Promise<number> {
  return new Promise((resolve) => {
    // `error` is also emitted when a signal cannot be sent to a running command. Ignore that case.
    child.on('error', (error: NodeJS.ErrnoException) => {
      if (child.pid !== undefined) return;
      resolve(notStarted(command, error));
    });
    // Wait for `exit` instead of `close`. The command's child processes may keep stdout or stderr open, which would
    // delay `close`.
    child.once('exit', (code, signal) => {
      if (signal === 'SIGINT') markInterrupted();
      resolve(signal === null ? (code ?? 0) : exitCodeOfSignal(signal));
    });
  });
}

/**
 * Forwards signals to the command. The handlers are never removed, so that a signal cannot kill the supervisor while
 * locks are being released.
 *
 * @returns an AbortSignal that aborts on SIGTERM or SIGINT
 */
export function forwardSignals(child: () => ChildProcess | undefined): AbortSignal {
  const shutdown = new AbortController();
  let sigtermCount = 0;
  const forward = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGTERM' || signal === 'SIGINT') shutdown.abort();
    if (signal === 'SIGTERM') {
      sigtermCount += 1;
      child()?.kill(sigtermCount === 1 ? 'SIGTERM' : 'SIGKILL');
    } else if (!isFromTerminal(signal)) {
      child()?.kill(signal);
    }
  };
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  return shutdown.signal;
}

/**
 * Whether the signal probably came from the terminal. The terminal sends signals to the whole process group. The
 * command then has the signal already, so the supervisor must not forward it.
 */
function isFromTerminal(signal: NodeJS.Signals): boolean {
  const isSent = signal !== 'SIGUSR1' && signal !== 'SIGUSR2';
  return isSent && isatty(0) && isForeground() !== false;
}
