import { chown, mkdtemp, rm } from 'node:fs/promises';
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SupervisedProcess } from '../process/process.ts';

const startTimeoutMilliseconds = 60_000;

/** A third-party server that runs for one benchmark. Disposing of the server removes its data directory. */
export class PeerServer implements AsyncDisposable {
  readonly port: number;
  readonly #directory: string;
  readonly #begin: () => Promise<SupervisedProcess>;
  #process: SupervisedProcess;

  private constructor(
    port: number,
    directory: string,
    begin: () => Promise<SupervisedProcess>,
    process: SupervisedProcess,
  ) {
    this.port = port;
    this.#directory = directory;
    this.#begin = begin;
    this.#process = process;
  }

  static async start(
    port: number,
    directory: string,
    command: string,
    args: readonly string[],
    isReady = () => true,
  ): Promise<PeerServer> {
    const logPath = join(directory, 'log');
    const begin = (): Promise<SupervisedProcess> =>
      SupervisedProcess.start({ command, arguments: args, logPath, directory });
    const child = await begin();
    await child.waitUntil(() => Promise.resolve(isReady()), startTimeoutMilliseconds);
    return new PeerServer(port, directory, begin, child);
  }

  get pid(): number {
    return this.#process.pid;
  }

  async kill(): Promise<void> {
    await this.#process.end('SIGKILL');
  }

  /** Restarts the server after {@link kill}, with its existing data. */
  async restart(): Promise<void> {
    this.#process = await this.#begin();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process.end('SIGTERM');
    await rm(this.#directory, { recursive: true, force: true });
  }
}

/** @param user - becomes the owner of the directory, if this process runs as root */
export async function peerDirectory(user?: string): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-peer-'));
  if (user !== undefined && process.getuid?.() === 0) {
    const { stdout } = spawnSync('id', ['-u', user], { encoding: 'utf8' });
    await chown(directory, Number(stdout), 0);
  }
  return directory;
}
