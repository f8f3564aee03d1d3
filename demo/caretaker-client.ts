import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { FromCaretaker, ToCaretaker } from './messages.ts';

/**
 * A handle to the cleanup process (`caretaker.ts`). That process owns the demo's temporary directory, and cleans up if
 * the demo is killed.
 */
export class CaretakerClient implements AsyncDisposable {
  /** The temporary directory for the demo's files. */
  readonly directory: string;
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess, directory: string) {
    this.#child = child;
    this.directory = directory;
  }

  /**
   * Starts the cleanup process.
   *
   * @param terminal - whether that process should restore the terminal if the demo is killed
   */
  static async start(terminal: boolean): Promise<CaretakerClient> {
    const child = fork(join(import.meta.dirname, 'caretaker.ts'), {
      detached: true,
      execArgv: [],
      stdio: ['ignore', terminal ? 'inherit' : 'ignore', 'ignore', 'ipc'],
    });
    // Ignore send errors: if the cleanup process was killed, the demo continues without it.
    child.on('error', () => undefined);
    const firstMessage = new Promise<FromCaretaker | undefined>((resolve) => {
      child.once('message', (message: FromCaretaker) => resolve(message));
      child.once('exit', () => resolve(undefined));
    });
    const directory = (await firstMessage)?.directory;
    if (directory === undefined) {
      throw new Error(`the demo cannot make a directory for its files in ${tmpdir()}`);
    }
    return new CaretakerClient(child, directory);
  }

  started(pid: number): void {
    this.#send({ type: 'started', pid });
  }

  ended(pid: number): void {
    this.#send({ type: 'ended', pid });
  }

  /** Removes the directory, and kills any workers that are still running. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      const gone = once(this.#child, 'exit');
      if (this.#child.connected) this.#child.disconnect();
      await gone;
    }
    await rm(this.directory, { recursive: true, force: true });
  }

  #send(message: ToCaretaker): void {
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }
}
