import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { monotonic } from '../../harness/util/statistics.ts';
import { spawnOperator } from '../operator/spawn.ts';

const pollMilliseconds = 50;

/** An operator process that watches all namespaces, with Pod locks. */
export class Replica implements AsyncDisposable {
  /** The time from the start of the process until its cache was synced. */
  readonly readyMilliseconds: number;
  readonly #child: ChildProcess;
  readonly #url: string;

  private constructor(child: ChildProcess, url: string, readyMilliseconds: number) {
    this.#child = child;
    this.#url = url;
    this.readyMilliseconds = readyMilliseconds;
  }

  /** @param namespace - of the operator's election */
  static async start(kubeconfig: string, namespace: string): Promise<Replica> {
    const startedAt = monotonic();
    const { child, port } = spawnOperator(
      kubeconfig,
      '--pod-locks',
      '--election-namespace',
      namespace,
    );
    const url = `http://127.0.0.1:${await port}`;
    try {
      while (!(await fetch(`${url}/readyz`)).ok) await sleep(pollMilliseconds);
    } catch (error) {
      child.kill('SIGKILL');
      throw error;
    }
    return new Replica(child, url, monotonic() - startedAt);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  async metrics(): Promise<string> {
    return (await fetch(`${this.#url}/metrics`)).text();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.kill('SIGTERM')) await once(this.#child, 'exit');
  }
}
