import { execFile, spawn, type SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { ClusterProcessError } from '../cluster/errors.ts';

const run = promisify(execFile);

/**
 * Runs a program to its end and returns what it has printed.
 *
 * @throws ClusterProcessError with the end of its errors
 */
export async function runCommand(command: string, ...words: readonly string[]): Promise<string> {
  try {
    const { stdout } = await run(command, words, { maxBuffer: 16 * 1024 * 1024 });
    return stdout;
  } catch (cause) {
    const { stderr = '' } = cause as { stderr?: string };
    throw new ClusterProcessError(
      `${command} ${words.join(' ')} failed\n${stderr.slice(-3000)}`.trim(),
      { cause },
    );
  }
}

/**
 * Runs a program that takes its time: what it prints goes to standard error.
 *
 * @throws ClusterProcessError when it fails
 */
export async function runAloud(
  command: string,
  words: readonly string[],
  options: SpawnOptions = {},
): Promise<void> {
  const child = spawn(command, words, { stdio: ['ignore', 2, 2], ...options });
  const [status, signal] = (await once(child, 'close')) as [number | null, string | null];
  if (status !== 0) {
    const end = String(status ?? signal);
    throw new ClusterProcessError(`${command} ${words.join(' ')} ended with ${end}`);
  }
}
