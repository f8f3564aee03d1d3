import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { eventually, isAlive, type Program } from '../../../harness/process/program.ts';
import type { Runner } from './runner.ts';

interface JobProcess {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
}

/** The processes of one CI job. As on real runners, an environment variable marks them. No other process is signalled. */
export class Job {
  readonly #runner: Runner;
  readonly #mark = `TEST_JOB=${randomUUID()}`;
  /** The environment of the steps that start from now on. */
  readonly variables: Record<string, string>;

  constructor(runner: Runner, variables: Readonly<Record<string, string>> = {}) {
    this.#runner = runner;
    this.variables = { CI: 'true', ...variables };
    onTestFinished(() => this.killAll());
  }

  /** Writes a script, and returns its path relative to the working directory. */
  async script(text: string): Promise<string> {
    const path = `./step-${randomUUID()}.sh`;
    await this.#runner.write(path, `${text}\n`);
    return path;
  }

  /** Starts a command line as the leader of a new process group. */
  start(line: string): Program {
    return this.#runner.start(`env ${this.#mark} setsid ${line}`, this.variables);
  }

  /** Returns the running processes, the oldest first. */
  processes(): JobProcess[] {
    return readdirSync('/proc')
      .filter((id) => /^\d+$/.test(id) && procFile(id, 'environ').includes(this.#mark))
      .map((id) => {
        const stat = procFile(id, 'stat');
        const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
        return {
          pid: Number(id),
          parent: Number(fields[1]),
          group: Number(fields[2]),
          startedAt: Number(fields[19]),
        };
      })
      .filter(({ pid }) => isAlive(pid))
      .sort((a, b) => a.startedAt - b.startedAt || a.pid - b.pid);
  }

  signal(signal: NodeJS.Signals, isTarget: (process: JobProcess) => boolean): void {
    for (const { pid } of this.processes().filter(isTarget)) {
      try {
        process.kill(pid, signal);
      } catch {
        // The process has just exited.
      }
    }
  }

  /** Resolves when a process of the job waits in `flock`. */
  async untilBlockedOnFileLock(): Promise<void> {
    await eventually('a process that waits for a file lock', () => {
      const locks = readFileSync('/proc/locks', 'latin1');
      const waiters = [...locks.matchAll(/-> FLOCK +\w+ +\w+ +(\d+)/g)].map(([, id]) => Number(id));
      return this.processes().some(({ pid }) => waiters.includes(pid));
    });
  }

  /** Kills all processes, as the end of a container does. */
  killAll(): void {
    // Stop them first, so that none can react to the death of another.
    this.signal('SIGSTOP', () => true);
    this.signal('SIGKILL', () => true);
  }
}

/** Returns an empty string if the process is gone. */
function procFile(id: string, name: string): string {
  try {
    return readFileSync(`/proc/${id}/${name}`, 'latin1');
  } catch {
    return '';
  }
}
