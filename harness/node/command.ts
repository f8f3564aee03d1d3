import { execFile, spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { ClusterProcessError } from '../cluster/errors.ts';

const run = promisify(execFile);

/**
 * Runs a program to completion and returns its stdout.
 *
 * @throws ClusterProcessError with the end of its stderr
 */
export async function runCommand(command: string, ...args: readonly string[]): Promise<string> {
  try {
    const { stdout } = await run(command, args, { maxBuffer: 16 * 1024 * 1024 });
    return stdout;
  } catch (cause) {
    const { stderr = '' } = cause as { stderr?: string };
    throw new ClusterProcessError(
      `${command} ${args.join(' ')} failed\n${stderr.slice(-3000)}`.trim(),
      { cause },
    );
  }
}

/**
 * Runs a slow program and forwards its output to stderr.
 *
 * @throws ClusterProcessError if the program fails
 */
export async function runWithOutput(
  command: string,
  args: readonly string[],
  options: SpawnOptions = {},
): Promise<void> {
  const child = spawn(command, args, { stdio: ['ignore', 2, 2], ...options });
  const [status, signal] = (await once(child, 'close')) as [number | null, string | null];
  if (status !== 0) {
    const end = String(status ?? signal);
    throw new ClusterProcessError(`${command} ${args.join(' ')} ended with ${end}`);
  }
}
