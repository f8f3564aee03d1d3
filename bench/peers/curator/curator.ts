import { spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { freePort } from '../../../harness/process/ports.ts';
import { SupervisedProcess } from '../../../harness/process/process.ts';
import type { ContentionWindow, Driver, Span, Repetition } from '../../primitives/driver.ts';
import { PeerServer, peerDirectory } from '../../../harness/databases/peer-server.ts';
import { checkPeers } from '../../../harness/databases/programs.ts';

interface DriverResponse {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

/** Runs Apache Curator and ZooKeeper, which Maven downloads. */
export class Curator implements AsyncDisposable {
  readonly #classPath: string;
  readonly #server: PeerServer;

  private constructor(classPath: string, server: PeerServer) {
    this.#classPath = classPath;
    this.#server = server;
  }

  /** Starts one ZooKeeper with default settings, so it syncs each write to disk. */
  static async start(): Promise<Curator> {
    checkPeers('curator');
    const directory = await peerDirectory();
    const classPath = await fetchClassPath(join(directory, 'class-path'));
    const port = await freePort();
    const server = await PeerServer.start(port, directory, 'java', [
      ...['-cp', classPath, '-Dzookeeper.admin.enableServer=false'],
      'org.apache.zookeeper.server.ZooKeeperServerMain',
      String(port),
      join(directory, 'data'),
    ]);
    return new Curator(classPath, server);
  }

  async driver(): Promise<Driver> {
    const program = join(import.meta.dirname, 'Driver.java');
    const address = `127.0.0.1:${this.#server.port}`;
    const args = ['--source', '25', '-cp', this.#classPath, program, address];
    return new CuratorDriver(await SupervisedProcess.start({ command: 'java', arguments: args }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
  }
}

async function fetchClassPath(file: string): Promise<string> {
  const pom = join(import.meta.dirname, 'pom.xml');
  const args = ['-B', '-q', '-f', pom, 'dependency:build-classpath', `-Dmdep.outputFile=${file}`];
  const { status, stdout } = spawnSync('mvn', args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`Maven cannot fetch Apache Curator: ${stdout}`);
  return readFile(file, 'utf8');
}

class CuratorDriver implements Driver {
  readonly #process: SupervisedProcess;
  readonly #waiting = new Map<number, (response: DriverResponse) => void>();
  #calls = 0;

  constructor(driver: SupervisedProcess) {
    this.#process = driver;
    const { stdout, stderr } = driver.child;
    if (!stdout || !stderr) throw new TypeError('a driver needs pipes');
    stderr.pipe(process.stderr);
    createInterface({ input: stdout }).on('line', (line) => {
      const response = JSON.parse(line) as DriverResponse;
      this.#waiting.get(response.id)?.(response);
      this.#waiting.delete(response.id);
    });
    void driver.exited.then(() => {
      for (const settle of this.#waiting.values()) settle({ id: 0, error: 'the driver is gone' });
    });
  }

  call(action: string, what: Repetition): Promise<Span>;
  call(action: 'contend', what: ContentionWindow): Promise<number>;
  async call(action: string, what: Repetition | ContentionWindow): Promise<unknown> {
    this.#calls += 1;
    const id = this.#calls;
    const { result, error } = await new Promise<DriverResponse>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#process.child.stdin?.write(`${id} ${action} ${what.join(' ')}\n`);
    });
    if (result === undefined)
      throw new Error(`${action} ${what.join(' ')}: ${error ?? 'no answer'}`);
    return result;
  }

  async stop(): Promise<void> {
    this.#process.child.stdin?.end();
    await this.#process.exited;
  }
}
