/** Processes that leave the command's process group, its Unix session or its environment must not outlive the lock. */
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import {
  MAIN,
  Program,
  eventually,
  isAlive,
  printIfAliveCommand,
} from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { TERMINAL, installed, needs } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';
import { OwnProcesses } from './own-processes.ts';

const fixture = useFixture();
const LEASEHOLD = `'${process.execPath}' '${MAIN}'`;
const INDEX = join(import.meta.dirname, '../../../src/index.ts');
/** A lost lock gives its command a tenth of this time. */
const TTL = '30s';
const NESTED = `${LEASEHOLD} exec inner --ttl 3600s --`;
const FILTERED = 'env -i PATH="$PATH" KUBECONFIG="$KUBECONFIG"';

/** Starts a shell script, in which `TOOL` is a process that reports SIGTERM and survives it. */
async function start(script: string, input: 'pipe' | 'terminal' = 'pipe') {
  const home = await mkdtemp(join(fixture().directory, 'home-'));
  const processes = new OwnProcesses(home);
  onTestFinished(() => processes.killAll());
  const tool = `trap 'echo SIGTERM' TERM; echo "tool $$"; while :; do sleep 0.05; done 2>/dev/null`;
  await writeFile(join(home, 'tool'), tool);
  const line = script.replace('TOOL', `/bin/sh ${home}/tool`);
  const environment = { ...(await fixture().programEnvironment()), ...processes.environment };
  const program =
    input === 'pipe'
      ? Program.spawn('sh', ['-c', line], environment)
      : Program.commandInTerminal(['sh', '-c', `${line}; sleep 1000`], environment);
  return { program, tool: Number((await program.printed(/tool (\d+)\s/))[1]) };
}

async function expectDeadForNextHolder(tool: number): Promise<void> {
  const probe = `${printIfAliveCommand(tool)}; echo mine`;
  const next = await fixture().run('exec', 'outer', '--', 'sh', '-c', probe);
  expect(next).toMatchObject({ code: 0, output: 'mine\n' });
}

needs(TERMINAL, installed('setsid', 'util-linux')).describe('a process that escapes', () => {
  describe.for(['pipe', 'terminal'] as const)('under exec with a %s', (input) => {
    const exec = (command: string) =>
      start(`${LEASEHOLD} exec outer --ttl ${TTL} -- ${command}`, input);

    test.for([
      ['an orphaned daemon', `sh -c 'setsid -f TOOL; sleep 1000'`],
      ['a detached child without an environment', `sh -c 'env -i setsid TOOL; true'`],
      ['a nested command with a filtered environment', `${FILTERED} ${NESTED} TOOL`],
    ] as const)('a lost lock ends %s', async ([, command]) => {
      const { program, tool } = await exec(command);
      await fixture().deleteLease('outer');
      await eventually('the report', () =>
        /the command was ended/.test(program.output + program.errors),
      );
      expect(isAlive(tool)).toBe(false);
      expect(program.output).toContain('SIGTERM');
    });

    test('a daemon stays after a normal end, also when a later command loses the lock', async () => {
      const { tool } = await exec(`sh -c 'setsid -f TOOL'`);
      const later = fixture().start('exec', 'outer', '--', 'sh', '-c', 'echo up; exec sleep 1000');
      await later.printed(/up/);
      await fixture().deleteLease('outer');
      expect(await later.finished).toMatchObject({ code: 79 });
      expect(isAlive(tool)).toBe(true);
    });

    test('the lock outlasts the command of a killed nested exec with a filtered environment', async () => {
      const { program, tool } = await exec(
        `sh -c 'echo "inner $$"; exec ${FILTERED} "$@"' sh ${NESTED} TOOL`,
      );
      process.kill(Number((await program.printed(/inner (\d+)\s/))[1]), 'SIGKILL');
      await expectDeadForNextHolder(tool);
    });
  });

  test('a nested command gets one SIGTERM when the outer lock is lost', async () => {
    const { program } = await start(`${LEASEHOLD} exec outer --ttl ${TTL} -- ${NESTED} TOOL`);
    await fixture().deleteLease('outer');
    expect((await program.finished).output.match(/SIGTERM/g)).toHaveLength(1);
  });

  describe('under run', () => {
    /** Starts an application that starts the command. It dies when it gets a line. */
    async function run(command: string, before = "await leasehold.lock('outer').acquire()") {
      const application = await fixture().file(`
        import('${INDEX}').then(async ({ connect }) => {
          const leasehold = await connect({ ttl: '${LONG_TTL}' });
          ${before};
          require('node:child_process').spawn(process.argv[2], process.argv.slice(3), { stdio: ['ignore', 1, 2] });
          process.stdin.on('data', () => process.kill(process.pid, 'SIGKILL'));
        });`);
      const started = await start(
        `${LEASEHOLD} run -- '${process.execPath}' ${application} ${command}; echo "exit $?"`,
      );
      started.program.write('die\n');
      return started;
    }

    test.for([
      ['its child', 'TOOL'],
      ['its daemon', 'setsid -f TOOL'],
      ['its grandchild without an environment', `sh -c 'env -i TOOL; true'`],
    ] as const)('the lock of a dead application outlasts %s', async ([, command]) => {
      const { program, tool } = await run(command);
      await expectDeadForNextHolder(tool);
      const { output, errors } = await program.finished;
      expect(output.match(/SIGTERM|exit \d+/g)).toEqual(['SIGTERM', 'exit 137']);
      expect(errors).toContain('the supervisor ended its child processes');
    });

    test('a nested exec releases its own lock', async () => {
      const { program, tool } = await run(`${NESTED} TOOL`);
      await expectDeadForNextHolder(tool);
      await program.printed(/exit 137/);
      await eventually('the release', async () => !(await fixture().lease('inner')));
      expect(program.output.match(/SIGTERM/g)).toHaveLength(1);
      expect(program.errors).toContain('the command was killed');
    });

    test('a daemon without the variable LEASEHOLD_SUPERVISOR stays', async () => {
      const { program, tool } = await run('env -u LEASEHOLD_SUPERVISOR setsid -f TOOL');
      await program.printed(/exit 137/);
      expect(isAlive(tool)).toBe(true);
    });

    test('the child of an application without a lock stays', async () => {
      const { program, tool } = await run('TOOL', "await leasehold.lock('outer').run(() => {})");
      await program.printed(/exit 137/);
      expect(isAlive(tool)).toBe(true);
    });
  });
});
