import { spawn, type ChildProcess } from 'node:child_process';
import { pause } from '../util/clock.ts';
import { systemClock } from '../kube/system-clock.ts';
import { supervise } from './application.ts';
import { exitCodeOfSignal } from '../cli-runtime/exit-codes.ts';
import { SignalHandling } from '../cli-runtime/signal-receiver.ts';
import { say } from '../cli-runtime/stderr.ts';

/**
 * Exit codes that indicate a crash; Node exits with 1 on an uncaught error. The server never chooses any of these
 * itself.
 */
const CRASHES: ReadonlySet<number> = new Set([
  1,
  ...(['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGKILL', 'SIGSEGV', 'SIGTRAP'] as const).map(
    exitCodeOfSignal,
  ),
]);
/** A server that crashes after running for this long is restarted without backoff. */
const SOON_MS = 30_000;
const LONGEST_PAUSE_MS = 10_000;
/**
 * After a shutdown request, how long to try to release locks. Short, so that an unreachable API server does not delay
 * the exit.
 */
const LONGEST_END_MS = 1_000;

/**
 * Runs a lock server and restarts it after each crash. Resolves with the exit code. The server shuts down gracefully on
 * its first signal and ignores further ones, because the terminal or init process may send it the same signal. A second
 * signal to the supervisor kills the server, and the supervisor exits.
 */
export async function superviseServer(
  [command = '', ...words]: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  const clock = systemClock();
  let server: ChildProcess | undefined;
  const second: { exitCode?: number } = {};
  const signals = new SignalHandling((signal) => {
    second.exitCode = exitCodeOfSignal(signal);
    server?.kill('SIGKILL');
  });
  const asked = signals.waiting;
  asked.addEventListener('abort', () => server?.kill(signals.received));
  const start = (variables: NodeJS.ProcessEnv): ChildProcess => {
    const env = { ...environment, ...variables };
    // The IPC channel lets the server detect that the supervisor has died.
    server = spawn(command, words, { stdio: ['inherit', 'inherit', 'inherit', 'ipc'], env });
    return server;
  };
  let nextPauseMs = 0;
  while (!asked.aborted) {
    const startedAt = clock.now();
    const code = await supervise(command, start, asked, LONGEST_END_MS);
    if (signals.received || !CRASHES.has(code)) return second.exitCode ?? code;
    if (clock.now() - startedAt > SOON_MS) nextPauseMs = 0;
    const when = nextPauseMs === 0 ? 'at once' : `in ${String(nextPauseMs / 1_000)} s`;
    say(`the lock server has crashed with exit code ${String(code)} and starts again ${when}`);
    await pause(clock, nextPauseMs, asked);
    nextPauseMs = Math.min(2 * nextPauseMs + 500, LONGEST_PAUSE_MS);
  }
  return 0;
}
