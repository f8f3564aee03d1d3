/** Plays cells with real processes. The invariant: when the next holder gets the lock, the old command is dead. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { beforeAll } from 'vitest';
import { client } from '../../../harness/cluster/helpers.ts';
import { MAIN, Program, eventually, isAlive } from '../../../harness/process/program.ts';
import type { Leasehold } from '../../../src/index.ts';
import { argumentsOf, type LiveProcess } from '../../../src/supervisor/procfs.ts';
import { TERMINAL, installed } from '../../support/conditions.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import type { Cell } from './cells.ts';
import { OwnProcesses } from './own-processes.ts';

export const MATRIX_NEEDS = [TERMINAL, installed('bash'), installed('curl')];

/** `kept`: the holder still renews. `overlap`: the command was alive when the lock passed on. */
type Outcome = 'kept' | 'passed on' | 'overlap';

const TTL_MS = 6_000;
const TTL = `${TTL_MS}ms`;
const TERM = { leaseDuration: TTL, renewDeadline: '4500ms', retryPeriod: '1s' };
/** The grace period of a runner. It exceeds the second after which leasehold begins to wait for a cleanup. */
const GRACE_MS = 1_500;
const LEASEHOLD = `'${process.execPath}' '${MAIN}'`;
const APPLICATION = join(import.meta.dirname, 'application.ts');
const BASH_CLIENT = join(import.meta.dirname, '../../../clients/bash/leasehold.sh');

const TRAPS = { plain: '', stubborn: 'trap "" TERM HUP INT', cleaning: 'trap : TERM INT' };

function commandLine({ entry, terminal, shape, tool }: Cell, lock: string, home: string): string {
  const work = `/bin/sh ${home}/tool.sh`;
  const command = {
    direct: entry === 'run' ? '' : work,
    script: `sh -c '${work}; true'`,
    timeout: `sh -c 'timeout 1h ${work}; true'`,
    setsid: `sh -c 'setsid -f ${work}; sleep 1000'`,
    env: `env -i ${work}`,
    'env-timeout': `sh -c 'env -i timeout 1h ${work}; true'`,
    nested: `${LEASEHOLD} exec ${lock}-inner --ttl ${TTL} -- ${work}`,
  }[shape];
  const holder = {
    exec: `${LEASEHOLD} exec ${lock} --ttl ${TTL} --cleanup-timeout 3s --`,
    elect: `${LEASEHOLD} elect ${lock} --lease-duration ${TTL} --renew-deadline ${TERM.renewDeadline} --retry-period ${TERM.retryPeriod} --cleanup-timeout 3s --`,
    run: `${LEASEHOLD} run -- '${process.execPath}' '${APPLICATION}' ${lock} ${TTL} ${tool} ${home}`,
    bash: `source '${BASH_CLIENT}'; leasehold_run --hold ${TTL} ${lock}`,
  }[entry];
  return `${holder} ${command}${terminal === 'piped' ? ' < <(:)' : ''}`;
}

/** Starts a shell as the leader of a new Unix session. */
async function startShell(
  cell: Cell,
  line: string,
  home: string,
  environment: Readonly<Record<string, string>>,
): Promise<Program> {
  const script = join(home, 'step.sh');
  await writeFile(script, cell.terminal === 'leader' ? `exec ${line}` : `${line}\ntrue\n`);
  if (cell.terminal === 'none') return Program.spawn('setsid', ['bash', script], environment);
  const words = cell.terminal === 'job' ? ['--norc', '-i'] : [script];
  const program = Program.commandInTerminal(['bash', ...words], environment);
  if (cell.terminal === 'job')
    program.write(`${cell.entry === 'bash' ? `bash ${script}` : line}\n`);
  return program;
}

/** Returns the PIDs to signal. A negative one is a process group. */
function targetsOf(cell: Cell, all: readonly LiveProcess[], root: number): number[] {
  const childrenOf = (id: number): LiveProcess[] => all.filter(({ parent }) => parent === id);
  const treeOf = (id: number): LiveProcess[] =>
    childrenOf(id).flatMap((child) => [child, ...treeOf(child.id)]);
  const named = (pattern: RegExp) => (one: LiveProcess) =>
    pattern.test(argumentsOf(one.id).join(' '));
  const shell = cell.terminal === 'none' ? all.find(({ id }) => id === root) : childrenOf(root)[0];
  if (!shell) throw new Error('the shell has exited');
  const tree = [shell, ...treeOf(shell.id)];
  const holder = cell.terminal === 'leader' ? tree : tree.slice(1);
  // The bash client works in two nested subshells of the script.
  const [leasehold, guard] =
    cell.entry === 'bash'
      ? tree.filter(named(/^bash \S+step\.sh/)).slice(1)
      : [holder[0], holder.slice(1).find(named(/watchdog|application\.ts/))];
  if (!leasehold || !guard) throw new Error('the holder has exited');
  const idsOf = (some: readonly LiveProcess[]): number[] => some.map(({ id }) => id);
  return {
    shell: [shell.id],
    leasehold: [leasehold.id],
    guard: [guard.id],
    both: [leasehold.id, guard.id],
    group: [-leasehold.group],
    session: idsOf(all.filter(({ session }) => session === shell.id)),
    // Children first, as Jenkins does it.
    tree: idsOf(tree).reverse(),
    terminal: [],
  }[cell.target];
}

/** Returns a function that plays one cell. Cells can run concurrently. */
export function useMatrix(): (cell: Cell) => Promise<Outcome> {
  const fixture = useSharedFixture();
  let rival: Leasehold;
  let variables: Record<string, string>;
  let count = 0;

  beforeAll(async () => {
    ({ leasehold: rival } = await client(fixture().cluster, fixture().namespace));
    const sidecar = fixture().start('sidecar', '--port', '0', '--ttl', TTL);
    const [url] = await sidecar.printedToStderr(/http:\/\/\S+(?=\s)/);
    variables = { ...(await fixture().programEnvironment()), LEASEHOLD_URL: url };
    return () => Promise.all([rival.close(), sidecar.end('SIGKILL')]);
  });

  async function renewedAt({ entry }: Cell, lock: string): Promise<number> {
    const lease = entry === 'elect' ? lock : (await fixture().lease(lock))?.spec?.holderIdentity;
    return lease ? Date.parse((await fixture().lease(lease))?.spec?.renewTime ?? '') : 0;
  }

  return async (cell) => {
    const lock = `cell-${(count += 1)}`;
    const home = await mkdtemp(join(fixture().directory, 'cell-'));
    const processes = new OwnProcesses(home);
    const done = new AbortController();
    const pidFile = join(home, 'pid');
    await writeFile(
      join(home, 'tool.sh'),
      `${TRAPS[cell.tool]}\necho $$ >${pidFile}\nwhile :; do sleep 0.5; done 2>/dev/null`,
    );
    const environment = { ...variables, ...processes.environment };
    const shell = await startShell(cell, commandLine(cell, lock, home), home, environment);
    try {
      const tool = await eventually(
        'the start of the tool',
        () => existsSync(pidFile) && Number(readFileSync(pidFile, 'utf8')),
      ).then(Number);
      // A runner that kills later still knows the processes that it has asked to stop.
      const targets = targetsOf(cell, processes.list(), shell.pid);
      let outcome: Outcome | undefined;
      const next = cell.entry === 'elect' ? rival.election(lock, TERM) : rival.lock(lock);
      const observe = (): void => {
        outcome ??= isAlive(tool) ? 'overlap' : 'passed on';
        done.abort();
      };
      const observed = next.run(observe, { signal: done.signal }).catch((error: unknown) => {
        if (!done.signal.aborted) throw error;
      });
      if (cell.entry !== 'elect') await eventually('a waiter', () => fixture().waiters(lock));
      if (!isAlive(tool)) throw new Error(`the tool ended without a signal: ${shell.errors}`);

      for (const [index, step] of cell.signals.split('-').entries()) {
        if (index > 0) await delay(GRACE_MS);
        if (step === 'close') shell.child.kill('SIGKILL');
        else if (step === 'CtrlZ') shell.write('\u001a');
        else processes.signal(targets, `SIG${step}` as NodeJS.Signals);
      }
      // Only a late renewal proves that the lock is kept. The sidecar renews until a TTL after its client has stopped.
      const settledAt = Date.now() + TTL_MS + GRACE_MS;
      await eventually(
        'the next holder or a renewal',
        async () => outcome ?? (await renewedAt(cell, lock)) > settledAt,
      );
      done.abort();
      await observed;
      return outcome ?? 'kept';
    } finally {
      done.abort();
      processes.killAll();
    }
  };
}
