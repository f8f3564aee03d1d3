import { spawn, type ChildProcess } from 'node:child_process';
import { pause } from '../util/clock.ts';
import { systemClock } from '../kube/system-clock.ts';
import { supervise } from './application.ts';
import { exitCodeOfSignal } from '../cli-runtime/exit-codes.ts';
import { SignalHandling } from '../cli-runtime/signal-receiver.ts';
import { say } from '../cli-runtime/stderr.ts';

/** Node ends with 1 if nobody has caught an error. The server ends with none of these by its own decision. */
const CRASHES: ReadonlySet<number> = new Set([
  1,
  ...(['SIGABRT', 'SIGBUS', 'SIGFPE', 'SIGILL', 'SIGKILL', 'SIGSEGV', 'SIGTRAP'] as const).map(
    exitCodeOfSignal,
  ),
]);
/** A server that has run for longer starts again without a pause. */
const SOON_MS = 30_000;
const LONGEST_PAUSE_MS = 10_000;
/** Whoever ends it by a second signal does not wait for an API server that is away. */
const LONGEST_END_MS = 1_000;

/**
 * Runs a lock server, and starts it again whenever it has crashed. Resolves with the exit code. The server ends in order by
 * the first signal, and ignores others, as the terminal or an init may have sent the first one to it, too. The second signal
 * that this process gets ends both at once.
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
    // The server notices by the channel if this process is gone.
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
