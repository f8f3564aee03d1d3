import { spawn, type ChildProcess } from 'node:child_process';
import { pause } from '../util/clock.ts';
import { systemClock } from '../kube/system-clock.ts';
import { supervise } from './application.ts';
import { CRASH_EXIT_CODES, exitCodeOfSignal } from '../cli-runtime/exit-codes.ts';
import { SignalHandling } from '../cli-runtime/signal-receiver.ts';
import { printMessage } from '../cli-runtime/stderr.ts';
import { backoffDelay } from '../util/backoff.ts';

/**
 * The exit codes that indicate a crash. Node exits with 1 on an uncaught error. The lock server never uses these codes
 * for an intentional exit.
 */
const RESTART_EXIT_CODES: ReadonlySet<number> = new Set([1, ...CRASH_EXIT_CODES]);
/** A server that crashes after running for this long is restarted without backoff. */
const STABLE_AFTER_MS = 30_000;
/** The backoff after repeated crashes. The first restart is immediate. */
const BACKOFF = { initialMs: 500, maxMs: 10_000 };
/**
 * How long to try to release locks after a shutdown request. The timeout is short, so that an unreachable API server
 * does not delay the exit.
 */
const SHUTDOWN_TIMEOUT_MS = 1_000;

/**
 * Runs a lock server and restarts it after each crash. Resolves with the exit code.
 *
 * The first signal makes the server shut down gracefully. The server ignores further signals, because the terminal or
 * init process may send a duplicate. If the supervisor receives a second signal, it kills the server and exits.
 */
export async function superviseServer(
  [command = '', ...args]: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<number> {
  const clock = systemClock();
  let server: ChildProcess | undefined;
  const second: { exitCode?: number } = {};
  const signals = new SignalHandling((signal) => {
    second.exitCode = exitCodeOfSignal(signal);
    server?.kill('SIGKILL');
  });
  const shutdown = signals.waiting;
  shutdown.addEventListener('abort', () => server?.kill(signals.received));
  const start = (variables: NodeJS.ProcessEnv): ChildProcess => {
    const env = { ...environment, ...variables };
    // The IPC channel lets the server detect that the supervisor has died.
    server = spawn(command, args, { stdio: ['inherit', 'inherit', 'inherit', 'ipc'], env });
    return server;
  };
  let restarts = 0;
  while (!shutdown.aborted) {
    const startedAt = clock.now();
    const code = await supervise(command, start, shutdown, SHUTDOWN_TIMEOUT_MS);
    if (signals.received || !RESTART_EXIT_CODES.has(code)) return second.exitCode ?? code;
    if (clock.now() - startedAt > STABLE_AFTER_MS) restarts = 0;
    const backoffMs = restarts === 0 ? 0 : backoffDelay(BACKOFF, restarts - 1);
    const when = backoffMs === 0 ? 'at once' : `in ${backoffMs / 1_000} s`;
    printMessage(`the lock server has crashed with exit code ${code} and starts again ${when}`);
    await pause(clock, backoffMs, shutdown);
    restarts += 1;
  }
  return 0;
}
