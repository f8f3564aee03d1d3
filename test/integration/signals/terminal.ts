import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MAIN, Program, childOf, eventually, isAlive } from '../../../harness/process/program.ts';
import { liveProcess, type LiveProcess } from '../../../src/supervisor/procfs.ts';
import type { Requirement } from '../../support/conditions.ts';
import { OwnProcesses } from './own-processes.ts';

export const NAMESPACES: Requirement = {
  description: 'the permission to create namespaces with unshare',
  isMet: spawnSync('unshare', ['-rmpf', 'true']).status === 0,
};

const LEASEHOLD = `'${process.execPath}' '${MAIN}'`;

export const CTRL_C = '\u0003';
export const CTRL_Z = '\u001a';

export interface Shells {
  /** The command line of the user's interactive shell. */
  readonly user: string;
  /** The program that replaces `/bin/sh`, in a mount namespace. */
  readonly system?: string;
  /** Whether that mount namespace has no `/proc`. */
  readonly hidesProcfs?: boolean;
}

/** The `ps` of Linux needs `/proc`, and that of macOS does not. This one knows only the process groups. */
const PS = `exec python3 -c '
import os, sys
assert sys.argv[1:6] == ["-o", "pgid=", "-o", "tpgid=", "-p"]
print(os.getpgid(int(sys.argv[6])), os.tcgetpgrp(os.open("/dev/tty", os.O_RDONLY)))' "$@"`;

/**
 * The command of these tests. It reads from the terminal only after the gate has opened, so that it can run in the
 * background. With an argument, it exits with that code instead.
 */
const TOOL = `
echo "tool $$ started"
while [ -e "$HOME/gate" ]; do sleep 0.05; done
[ -z "$1" ] || exit "$1"
while read -r line; do
  [ "$line" != quit ] || exit 7
  echo "got $line"
done`;

/** An interactive shell in a pseudo-terminal. It has `leasehold` and `tool` in its PATH. */
export class Terminal implements Disposable {
  /** The words that start leasehold without a shell script in between. */
  readonly leasehold = LEASEHOLD;
  readonly #program: Program;
  readonly #home: string;
  readonly #processes: OwnProcesses;
  /** The length of the output that `shows` has consumed. */
  #position = 0;

  private constructor(
    { user, system, hidesProcfs }: Shells,
    home: string,
    variables: Record<string, string>,
  ) {
    this.#home = home;
    this.#processes = new OwnProcesses(home);
    const environment = {
      ...variables,
      ...this.#processes.environment,
      PATH: `${home}:${process.env.PATH ?? ''}`,
      SHELL: '/bin/sh',
      TERM: 'dumb',
    };
    const script = ['script', '-qefc', `exec ${user}`, '/dev/null'];
    const hide = hidesProcfs ? 'mount -t tmpfs none /proc && ' : '';
    // The mount follows the link /bin/sh, and so also replaces its target, such as dash. A copy keeps that shell in the PATH.
    const keep = 'cp "$(realpath /bin/sh)" "$HOME"';
    const mount = `${keep} && mount --bind "$(command -v "$0")" /bin/sh && ${hide}exec "$@"`;
    const [command = '', ...words] =
      system === undefined ? script : ['unshare', '-rm', 'bash', '-c', mount, system, ...script];
    this.#program = Program.spawn(command, words, environment);
  }

  static async open(
    shells: Shells,
    directory: string,
    variables: Record<string, string>,
  ): Promise<Terminal> {
    const home = await mkdtemp(join(directory, 'home-'));
    const files = {
      leasehold: `exec ${LEASEHOLD} "$@"`,
      tool: TOOL,
      gate: '',
      ...(shells.hidesProcfs && { ps: PS }),
    };
    for (const [name, text] of Object.entries(files)) {
      await writeFile(join(home, name), `#!/usr/bin/env bash\n${text}\n`, { mode: 0o755 });
    }
    const terminal = new Terminal(shells, home, variables);
    await terminal.expectPrompt();
    return terminal;
  }

  get output(): string {
    return this.#program.output;
  }

  press(key: string): Promise<void> {
    return this.#program.press(key);
  }

  enter(line: string): void {
    this.#program.write(`${line}\n`);
  }

  /** Waits for output that follows the previous match. */
  async shows(pattern: RegExp): Promise<RegExpExecArray> {
    const match = await eventually(`output that matches ${String(pattern)}`, () =>
      pattern.exec(this.output.slice(this.#position)),
    ).catch((error: unknown) => {
      throw new Error(`${String(error)}:\n${this.output}`);
    });
    this.#position += match.index + match[0].length;
    return match;
  }

  /** Resolves with the PID of the next tool that starts, and that of the outermost leasehold. */
  async untilToolStarts(): Promise<{ tool: number; leasehold: number }> {
    const tool = Number((await this.shows(/tool (\d+) started/))[1]);
    const shell = childOf(this.#program.pid);
    const leasehold = this.#processes.list().find(({ parent }) => parent === shell);
    if (!leasehold) throw new Error(`leasehold has exited:\n${this.output}`);
    return { tool, leasehold: leasehold.id };
  }

  openGate(): Promise<void> {
    return rm(join(this.#home, 'gate'));
  }

  hasFile(name: string): boolean {
    return existsSync(join(this.#home, name));
  }

  /** Returns the text of a file in the home directory, or nothing if it is missing. */
  read(name: string): string {
    return this.hasFile(name) ? readFileSync(join(this.#home, name), 'utf8') : '';
  }

  write(name: string, text: string): Promise<void> {
    return writeFile(join(this.#home, name), `${text}\n`, { mode: 0o755 });
  }

  processes(): LiveProcess[] {
    return this.#processes.list();
  }

  /** Hangs up, and waits for the exit of the shell. */
  async close(): Promise<void> {
    const shell = childOf(this.#program.pid);
    this.#program.child.kill('SIGKILL');
    await untilDead(shell);
  }

  /** Waits until the shell reports a stopped job. */
  async untilStopped(): Promise<void> {
    await this.shows(/Stopped|suspended/);
    await this.expectPrompt();
  }

  async untilJobInForeground(): Promise<void> {
    const shell = childOf(this.#program.pid);
    await eventually('a foreground job', () => liveProcess(shell)?.foregroundGroup !== shell);
  }

  /** Waits until only the shell and its terminal are left. */
  async untilAlone(): Promise<void> {
    await eventually('the exit of all jobs', () => this.#processes.list().length === 2);
  }

  /** Fails if the shell has lost the terminal, because the shell then exits at its next read. */
  async expectPrompt(): Promise<void> {
    this.enter('echo "shell $((1 + 1))"');
    await this.shows(/shell 2/);
  }

  /** Waits until the tool has the terminal, and checks that it gets a line. */
  async expectToolReads(tool: number): Promise<void> {
    await untilInForeground(tool);
    this.enter('words');
    await this.shows(/got words/);
  }

  /** Waits until the foreground job has exited, and returns its exit code. */
  async exitCodeOf(leasehold: number): Promise<number> {
    await untilDead(leasehold);
    this.enter('echo "code $?"');
    return Number((await this.shows(/code (\d+)\s/))[1]);
  }

  [Symbol.dispose](): void {
    this.#processes.killAll();
  }
}

export async function untilDead(id: number): Promise<void> {
  await eventually(`the exit of process ${id}`, () => !isAlive(id));
}

export async function untilRunning(id: number): Promise<void> {
  await eventually(`process ${id} to run`, () => liveProcess(id)?.isStopped === false);
}

export async function untilSuspended(id: number): Promise<void> {
  await eventually(`process ${id} to stop`, () => liveProcess(id)?.isStopped);
}

async function untilInForeground(id: number): Promise<void> {
  await eventually(`process ${id} to get the terminal`, () => {
    const one = liveProcess(id);
    return one && one.group === one.foregroundGroup;
  });
}
