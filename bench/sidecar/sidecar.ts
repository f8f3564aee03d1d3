import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { preloadArguments, stripped } from '../plain.ts';
import { memoryOf } from '../proc.ts';
import type { Site } from '../site.ts';

const program = join(import.meta.dirname, '../../dist/cli/main.js');
/** What was only needed for the moment has been given back by then. */
const settledMilliseconds = 5_000;

/** The built `leasehold sidecar` in a process of its own, as in a Pod. */
export class Sidecar implements AsyncDisposable {
  readonly url: string;
  readonly #child: ChildProcess;
  readonly #agent = new Agent({ keepAlive: true });

  private constructor(child: ChildProcess, url: string) {
    this.#child = child;
    this.url = url;
  }

  static start(site: Site): Promise<Sidecar> {
    return Sidecar.#spawn(site, [...preloadArguments(), program, 'sidecar', '--port', '0']);
  }

  /** A plain HTTP server in its place: what Node and HTTP cost without any lock. */
  static plain(site: Site): Promise<Sidecar> {
    return Sidecar.#spawn(site, stripped('sidecar/plain-server.ts'));
  }

  static async #spawn(site: Site, words: readonly string[]): Promise<Sidecar> {
    const env = await site.podEnvironment();
    const child = spawn('node', words, { env, stdio: ['ignore', 'ignore', 'pipe'] });
    for await (const line of createInterface({ input: child.stderr })) {
      const url = /http:\S+/.exec(line)?.[0];
      if (url === undefined) continue;
      child.stderr.pipe(process.stderr);
      return new Sidecar(child, url);
    }
    throw new Error('the sidecar has ended');
  }

  async ask(method: string, path: string): Promise<void> {
    const asking = request(this.url + path, { method, agent: this.#agent }).end();
    const [answer] = (await once(asking, 'response')) as [IncomingMessage];
    await once(answer.resume(), 'end');
    if (answer.statusCode !== 200) {
      throw new Error(`${method} ${path}: ${String(answer.statusCode)}`);
    }
  }

  /** Its memory in MiB, when it has been idle for some seconds. */
  async resident(): Promise<number> {
    await sleep(settledMilliseconds);
    return memoryOf(this.#child.pid);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy();
    const exited = once(this.#child, 'exit');
    this.#child.kill();
    await exited;
  }
}
