/** Job control of `exec` and `elect`. Each test also checks that the user's shell keeps its terminal. */
import { expect, test } from 'vitest';
import { childOf, eventually } from '../../../harness/process/program.ts';
import { LONG_TERM, LONG_TTL } from '../../../harness/util/durations.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import {
  CTRL_C,
  CTRL_Z,
  Terminal,
  untilDead,
  untilRunning,
  untilSuspended,
  type Shells,
} from './terminal.ts';

const exec = (lock: string, ttl = LONG_TTL): string => `leasehold exec ${lock} --ttl ${ttl} --`;

function useTerminals(shells: Shells) {
  const fixture = useSharedFixture();
  const open = async (line: string): Promise<Terminal> => {
    const variables = await fixture().programEnvironment();
    const terminal = await Terminal.open(shells, fixture().directory, variables);
    terminal.enter(line);
    return terminal;
  };
  return { fixture, open };
}

async function moveToBackground(terminal: Terminal, tool: number): Promise<void> {
  await terminal.press(CTRL_Z);
  await terminal.untilStopped();
  terminal.enter('bg');
  await untilRunning(tool);
  await terminal.expectPrompt();
}

/** Registers the tests in which no lock expires. */
export function jobControl(shells: Shells): void {
  const { fixture, open } = useTerminals(shells);

  test.concurrent('Ctrl-Z and fg work repeatedly, and Ctrl-C ends the command', async () => {
    using terminal = await open(`${exec('fg')} tool`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await terminal.openGate();
    for (let round = 0; round < 2; round += 1) {
      await terminal.expectToolReads(tool);
      await terminal.press(CTRL_Z);
      await terminal.untilStopped();
      terminal.enter('fg');
    }
    await terminal.expectToolReads(tool);
    await terminal.press(CTRL_C);
    expect(await terminal.exitCodeOf(leasehold)).toBe(130);
  });

  // 148 is also the status of a suspended job.
  test.concurrent.for([5, 148])('a command can exit with %d in the background', async (code) => {
    const lock = `bg-${code}`;
    using terminal = await open(`${exec(lock)} tool ${code}`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await moveToBackground(terminal, tool);
    await terminal.openGate();
    await untilDead(leasehold);
    await terminal.expectPrompt();
    // A shell reports the end of a job at the latest before its next prompt.
    await terminal.expectPrompt();
    expect(terminal.output).toMatch(new RegExp(`(Exit |exit |Done\\()${code}`));
    expect(await fixture().lease(lock)).toBeUndefined();
  });

  test.concurrent.for([
    ['a command', exec('bg-fg')],
    ['a nested command', `${exec('bg-fg-outer')} ${exec('bg-fg-inner')}`],
  ] as const)('%s can read after bg and fg', async ([, holder]) => {
    using terminal = await open(`${holder} tool`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await moveToBackground(terminal, tool);
    terminal.enter('fg');
    await terminal.untilJobInForeground();
    await terminal.openGate();
    await terminal.expectToolReads(tool);
    terminal.enter('quit');
    expect(await terminal.exitCodeOf(leasehold)).toBe(7);
  });

  test.concurrent('a command that reads in the background is stopped until fg', async () => {
    using terminal = await open(`${exec('bg-read')} tool`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await moveToBackground(terminal, tool);
    await terminal.openGate();
    await untilSuspended(leasehold);
    await terminal.expectPrompt();
    terminal.enter('fg');
    await terminal.expectToolReads(tool);
  });

  test.concurrent('SIGTSTP to leasehold suspends the job as Ctrl-Z does', async () => {
    using terminal = await open(`${exec('tstp')} tool`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await terminal.openGate();
    process.kill(-leasehold, 'SIGTSTP');
    await terminal.untilStopped();
    terminal.enter('fg');
    await terminal.expectToolReads(tool);
  });

  test.concurrent.for(['TERM', 'KILL'])('kill -%s ends a suspended job', async (signal) => {
    using terminal = await open(`${exec(`kill-${signal}`)} tool`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await terminal.press(CTRL_Z);
    await terminal.untilStopped();
    // Unlike the other shells, dash does not continue a job that it signals.
    terminal.enter(`kill -${signal} %1; bg`);
    await Promise.all([untilDead(tool), untilDead(leasehold)]);
    await terminal.expectPrompt();
  });

  test.concurrent.for([
    ['a command', exec('killed')],
    ['a nested command', `${exec('killed-outer')} ${exec('killed-inner')}`],
  ] as const)('%s can clean up after a SIGKILL to leasehold', async ([, holder]) => {
    using terminal = await open(`${holder} sh -c 'trap "" TERM; exec tool 0'`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    process.kill(leasehold, 'SIGKILL');
    await terminal.shows(/the leasehold process has died/);
    await terminal.expectPrompt();
    await terminal.openGate();
    await untilDead(tool);
    await terminal.untilAlone();
    await terminal.expectPrompt();
  });

  test.concurrent('elect gives the terminal to the command of its second term', async () => {
    const times = `--lease-duration ${LONG_TERM.leaseDuration} --renew-deadline ${LONG_TERM.renewDeadline}`;
    using terminal = await open(`leasehold elect resigned ${times} -- tool`);
    await terminal.untilToolStarts();
    await terminal.openGate();
    expect(await fixture().run('resign', 'resigned', '--yes')).toMatchObject({ code: 0 });
    await terminal.expectToolReads((await terminal.untilToolStarts()).tool);
  });

  test.concurrent('an exec inside an exec of the same lock fails', async () => {
    using terminal = await open(`${exec('twice')} ${exec('twice')} tool; echo "code $?"`);
    await terminal.shows(/held by the enclosing exec.*code 70/s);
  });

  test.concurrent('a command can prompt for a password on /dev/tty', async () => {
    const prompt = `stty -echo; echo "prompt $$"; read -r word </dev/tty; stty echo; echo "length \${#word}"`;
    using terminal = await open(`${exec('password')} sh -c '${prompt}'`);
    await terminal.shows(/prompt \d+/);
    terminal.enter('secret');
    await terminal.shows(/length 6/);
    expect(terminal.output).not.toContain('secret');
  });

  test.concurrent(
    'the last program of a pipeline keeps the terminal, as a pager needs',
    async () => {
      const pager = `sh -c 'read -r line; echo "$line"; read -r key </dev/tty; echo "key $key"'`;
      using terminal = await open(`${exec('pager')} tool 0 | ${pager}`);
      await terminal.shows(/tool \d+ started/);
      terminal.enter('q');
      await terminal.shows(/key q/);
      await terminal.openGate();
      await eventually('the release', async () => !(await fixture().lease('pager')));
    },
  );

  test.concurrent('a command under `setsid nohup` outlasts its terminal', async () => {
    using terminal = await open(`cd; setsid nohup ${exec('nohup')} sh -c 'tool 0; touch finished'`);
    await eventually('the lock', () => fixture().lease('nohup'));
    await terminal.close();
    await terminal.openGate();
    await eventually('the release', async () => !(await fixture().lease('nohup')));
    expect(terminal.hasFile('finished')).toBe(true);
  });

  test.concurrent('the command inherits no descriptor of the helper shell', async () => {
    using terminal = await open(`${exec('fds')} sh -c 'ls -m /proc/$$/fd; true'`);
    const [line] = await terminal.shows(/0, 1.*/);
    // The test runner may pass on descriptors with higher numbers.
    expect(line.match(/\b\d\b/g)).toEqual(['0', '1', '2']);
  });
}

/** Registers the tests in which a lock expires in real time. */
export function jobControlWithExpiry(shells: Shells): void {
  const { fixture, open } = useTerminals(shells);

  test.concurrent('a job that is suspended past its TTL is killed, and exits with 79', async () => {
    using terminal = await open(`${exec('suspended', '6s')} tool`);
    const { tool, leasehold } = await terminal.untilToolStarts();
    await terminal.press(CTRL_Z);
    await terminal.untilStopped();
    await untilDead(tool);
    await terminal.expectPrompt();
    terminal.enter('fg');
    expect(await terminal.exitCodeOf(leasehold)).toBe(79);
  });

  // Under a script, no shell takes the terminal from a stopped leasehold.
  test.concurrent(
    'a command that ends while leasehold is stopped keeps its exit code',
    async () => {
      using terminal = await open(`sh -c '${exec('in-time', '6s')} tool 5; exit $?'`);
      const { tool, leasehold: script } = await terminal.untilToolStarts();
      const leasehold = childOf(script);
      process.kill(leasehold, 'SIGSTOP');
      await terminal.openGate();
      await untilDead(tool);
      expect(await fixture().run('exec', 'in-time', '--', 'true')).toMatchObject({ code: 0 });
      process.kill(leasehold, 'SIGCONT');
      expect(await terminal.exitCodeOf(script)).toBe(5);
    },
  );

  test.concurrent('elect gives the terminal to the command after a term has expired', async () => {
    const elect = 'leasehold elect expired --lease-duration 6s --renew-deadline 4s';
    using terminal = await open(`sh -c '${elect} -- tool; true'`);
    const { tool, leasehold: script } = await terminal.untilToolStarts();
    const leasehold = childOf(script);
    await terminal.openGate();
    process.kill(leasehold, 'SIGSTOP');
    await untilDead(tool);
    process.kill(leasehold, 'SIGCONT');
    await terminal.expectToolReads((await terminal.untilToolStarts()).tool);
  });
}
