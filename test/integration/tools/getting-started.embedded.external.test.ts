/** Follows Getting started: types its commands into two terminals, and expects the output that it prints. */
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { delimiter, dirname } from 'node:path';
import { chromium } from 'playwright-core';
import { expect } from 'vitest';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { eventually, Program } from '../../../harness/process/program.ts';
import { installed, needs, TERMINAL } from '../../support/conditions.ts';
import { useDirectory } from '../../support/directory.ts';
import { createProject } from './project.ts';

const GUIDE = 'docs/guides/getting-started.md';
const CHROMIUM = '/usr/bin/chromium';
const CTRL_C = '\u0003';
/** The process IDs in the guide. */
const PRINTED_PID = /\b471\d\b/g;

const directory = useDirectory();

/** An interactive shell in the project. */
class Terminal {
  readonly shell: Program;
  /** The real process ID for each one in the guide. */
  readonly pids = new Map<string, string>();
  /** Output before this index precedes the last input, so it cannot be the response to it. */
  #offset = 0;

  constructor(kubectl: string) {
    this.shell = Program.commandInTerminal(['env', '-C', directory(), 'bash', '--norc'], {
      PATH: `${process.env.PATH ?? ''}${delimiter}${dirname(kubectl)}`,
      TERM: 'dumb',
      HISTFILE: '/dev/null',
      KUBECONFIG: directory('no-kubeconfig'),
      KUBECACHEDIR: directory('kubectl-cache'),
      npm_config_update_notifier: 'false',
    });
  }

  type(command: string): void {
    this.#offset = this.shell.output.length;
    this.shell.write(`${command.replaceAll(PRINTED_PID, (pid) => this.#realPid(pid))}\n`);
  }

  /** Carries out the guide's code block that contains `text`. */
  async follow(text: string): Promise<void> {
    for (const line of codeBlockWith(GUIDE, text).trimEnd().split('\n')) {
      if (line.startsWith('$ ')) this.type(line.slice('$ '.length));
      else if (line === '^C') await this.interrupt();
      else if (line !== '...') await this.#expect(line);
    }
  }

  async interrupt(): Promise<void> {
    this.#offset = this.shell.output.length;
    await this.shell.press(CTRL_C);
  }

  async #expect(line: string): Promise<void> {
    const [pid] = line.match(PRINTED_PID) ?? [];
    const pattern = new RegExp(patternOf(line, pid && this.pids.get(pid)));
    const [, realPid] = await eventually(`"${line}"`, () =>
      pattern.exec(this.shell.output.slice(this.#offset)),
    );
    if (pid && realPid) this.pids.set(pid, realPid);
  }

  #realPid(pid: string): string {
    const real = this.pids.get(pid);
    if (real === undefined) throw new Error(`process ${pid} of the guide has not started`);
    return real;
  }
}

/** Matches a printed line with any values that differ between machines, and captures its process ID. */
function patternOf(line: string, pid = String.raw`\d+`): string {
  const variable = /\d{18}|Wyihj2|41893|…|laptop|\b[\da-f]{8}\b|\b\d+s$/g;
  const pattern = line
    .replaceAll(/[.?]/g, String.raw`\$&`)
    .replaceAll(variable, String.raw`\S+`)
    .replace('/tmp', String.raw`\S+`)
    .replaceAll(/ +/g, ' +')
    .replace(PRINTED_PID, `(${pid})`);
  return `${pattern}\r`;
}

/** Opens the lock's page in the dashboard, and returns its text. */
async function lockPage(address: string): Promise<string> {
  await using browser = await chromium.launch({
    executablePath: CHROMIUM,
    args: ['--no-sandbox', '--disable-background-networking'],
  });
  const page = await browser.newPage();
  page.setDefaultTimeout(0); // the test's own timeout applies
  await page.goto(address);
  await page.getByRole('link', { name: 'invoices', exact: true }).last().click();
  await page.getByRole('heading', { name: 'Queue of 1' }).waitFor();
  return await page.getByRole('article').innerText();
}

needs(TERMINAL, installed('bash'), installed(CHROMIUM, 'chromium')).test(
  'the waiter of Getting started takes over after Ctrl-C and after kill -9, as printed',
  async () => {
    await createProject(directory());
    await writeFile(directory('app.mjs'), codeBlockWith(GUIDE, "lock('invoices')"));
    const kubectl = await findKubectl();
    const [first, second] = [new Terminal(kubectl), new Terminal(kubectl)];

    await first.follow('$ npx leasehold dev');
    const [exportLine] = await first.shell.printed(/export KUBECONFIG=\S+/);
    const [address] = await first.shell.printed(/http:\S+key=\S+/);
    second.type(exportLine);
    await second.follow('4711 wants');
    const [holder = 'none', waiter = 'none'] = second.pids.values();
    expect(await lockPage(address)).toMatch(
      new RegExp(`Holder.*-${holder}\\b.*Queue of 1.*-${waiter}\\b.*Timeline`, 's'),
    );

    await second.follow('$ fg');
    await second.follow('$ kill -9');
    await second.follow('$ kubectl');

    const { output } = second.shell;
    expect(output).toContain('seems dead');
    expect(output).not.toContain('Error');
    const tokens = [...output.matchAll(/token (\d+)/g)].map(([, token = '']) => BigInt(token));
    expect(tokens).toHaveLength(3);
    expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => Number(a - b)));

    await second.shell.killAll();
    // Unlike a kill, this lets the server delete its kubeconfig.
    await first.interrupt();
    await eventually('the server to end', () => !existsSync(exportLine.replace(/.*=/, '')));
    await first.shell.killAll();
  },
);
