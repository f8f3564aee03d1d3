/**
 * The second invariant: a script, a terminal and the command itself see the same with `exec`, `elect` or `run` as with
 * the bare command. Each case runs in all these ways, and must observe the same.
 */
import { describe, expect, test } from 'vitest';
import { eventually } from '../../../harness/process/program.ts';
import { LONG_TERM, LONG_TTL } from '../../../harness/util/durations.ts';
import {
  argumentsOf,
  environmentOf,
  ignoresSignal,
  liveProcess,
} from '../../../src/supervisor/procfs.ts';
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

const ENTRIES = {
  // `env` replaces itself with the command.
  bare: () => 'env',
  exec: (lock: string) => `leasehold exec ${lock} --ttl ${LONG_TTL} --`,
  elect: (lock: string) =>
    `leasehold elect ${lock} --lease-duration ${LONG_TERM.leaseDuration} --renew-deadline ${LONG_TERM.renewDeadline} --`,
  run: () => 'leasehold run --',
};
const CTRL_BACKSLASH = '\u001c';
const WORK = 'echo "working $$"; exec sleep 1000';
const handling = (code: number): string =>
  `trap "exit ${code}" INT; echo "working $$"; while :; do sleep 0.05; done`;

/** @param under - the words before the command */
type Play = (terminal: Terminal, under: string) => Promise<unknown>;

let count = 0;

function useCases(shells: Shells) {
  const fixture = useSharedFixture();
  const open = async (): Promise<Terminal> => {
    const terminal = await Terminal.open(
      shells,
      fixture().directory,
      await fixture().programEnvironment(),
    );
    terminal.enter('cd');
    return terminal;
  };
  const compare = (title: string, expected: unknown, play: Play): void => {
    describe(title, () => {
      test.concurrent.for(Object.entries(ENTRIES))('%s', async ([entry, wordsOf]) => {
        const lock = `same-${(count += 1)}`;
        using terminal = await open();
        expect(await play(terminal, wordsOf(lock)), terminal.output).toEqual(expected);
        if (entry === 'bare') return;
        await eventually(
          'the release',
          async () => !(await fixture().lease(lock))?.spec?.holderIdentity,
        );
      });
    });
  };
  return { fixture, open, compare };
}

/** Waits until the job has ended, and returns what it has written to the file `result`. */
async function resultOf(terminal: Terminal): Promise<string> {
  await terminal.untilAlone();
  await terminal.expectPrompt();
  return terminal.read('result').trim();
}

async function finish(terminal: Terminal, line: string): Promise<string> {
  terminal.enter(`${line}; echo "done $((1 + 1))"`);
  await terminal.shows(/done 2/);
  return resultOf(terminal);
}

async function startScript(terminal: Terminal, shell: string, step: string): Promise<void> {
  await terminal.write('deploy', `ulimit -c 0\n${step}\necho "next step after $?" >result`);
  terminal.enter(`${shell} deploy`);
}

/** Presses a key during the first step of a script. */
function interrupting(shell: string, work: string, key = CTRL_C, redirection = ''): Play {
  return async (terminal, under) => {
    await startScript(terminal, shell, `${under} sh -c '${work}' ${redirection}`);
    await terminal.shows(/working \d/);
    await terminal.press(key);
    return resultOf(terminal);
  };
}

/** Registers the cases that depend on `/bin/sh`, which starts a command in a terminal. */
export function transparencyOfHelperShell(shells: Shells): void {
  const { compare } = useCases(shells);

  compare('Ctrl-C ends a bash script', '', interrupting('bash', WORK));
  compare(
    'Ctrl-C ends a zsh script, even if the command handles it',
    '',
    interrupting('zsh -f', handling(1)),
  );
  compare(
    'a bash script continues if the command handles Ctrl-C',
    'next step after 130',
    interrupting('bash', handling(130)),
  );

  for (const shell of ['bash', 'dash']) {
    compare(
      `Ctrl-Z suspends a ${shell} script, which continues with bg and fg`,
      'next step after 7',
      async (terminal, under) => {
        await startScript(terminal, shell, `${under} tool`);
        const { tool, leasehold: script } = await terminal.untilToolStarts();
        await terminal.press(CTRL_Z);
        await terminal.untilStopped();
        terminal.enter('bg');
        await untilRunning(tool);
        await terminal.expectPrompt();
        // The tool now reads in the background.
        await terminal.openGate();
        await untilSuspended(script);
        await terminal.expectPrompt();
        terminal.enter('fg');
        await terminal.expectToolReads(tool);
        terminal.enter('quit');
        return resultOf(terminal);
      },
    );
  }

  compare(
    'a script that ignores SIGHUP gets the exit code after its terminal has closed',
    'next step after 7',
    async (terminal, under) => {
      await startScript(terminal, 'bash', `trap '' HUP\n${under} tool 7`);
      const { leasehold: script } = await terminal.untilToolStarts();
      await terminal.close();
      await terminal.openGate();
      await untilDead(script);
      return terminal.read('result').trim();
    },
  );

  compare('an exit with 130 interrupts nobody', 'next step after 130', async (terminal, under) => {
    await terminal.write('deploy', `${under} sh -c 'exit 130'\necho "next step after $?" >result`);
    return finish(terminal, 'zsh -f deploy');
  });

  // The terminal echoes Ctrl-C, and the user's shell may add a line break.
  for (const [ending, last, key, shown] of [
    ['an exit', 'exit 3', '', ''],
    ['Ctrl-C', 'exec sleep 1000', CTRL_C, '^C'],
  ] as const) {
    compare(
      `the terminal shows only the command, up to ${ending}`,
      `working ${shown}`.trim(),
      async (terminal, under) => {
        await terminal.write('step', `echo working; ${last}`);
        terminal.enter(`PS1="<$((1 + 1))>"; echo "begin $((1 + 1))"; ${under} sh step`);
        await terminal.shows(/begin 2/);
        const [start] = await terminal.shows(/.*working\s/s);
        await terminal.press(key);
        const [end] = await terminal.shows(/.*(?=<2>)/s);
        return `${start}${end}`.replaceAll(/\s+/g, ' ').trim();
      },
    );
  }

  const VARIABLES = [
    'TF_VAR_db-name=a "b" ${c}\\n',
    'spring.profiles.active=',
    'PWD=/stale',
    'IFS=x',
  ];
  compare(
    'the command gets all variables, and no argument shows them',
    VARIABLES,
    async (terminal, under) => {
      await terminal.write('secret', [...VARIABLES, 'db-password=hunter2'].join('\n'));
      // Node passes on any variable, which the shell script `leasehold` would not.
      const words = under.replace('leasehold', terminal.leasehold);
      terminal.enter(`mapfile -t all <secret; env "\${all[@]}" ${words} sleep 1000`);
      const { id } = await eventually('the command', () =>
        terminal.processes().find((one) => argumentsOf(one.id)[0] === 'sleep'),
      );
      const lines = terminal.processes().map((one) => argumentsOf(one.id).join(' '));
      expect(lines.join()).toContain('sleep 1000');
      expect(lines.join()).not.toContain('hunter2');
      const environment = environmentOf(id);
      await terminal.press(CTRL_C);
      expect(environment.filter((one) => one.startsWith('LEASEHOLD_VARIABLE'))).toEqual([]);
      return VARIABLES.filter((variable) => environment.includes(variable));
    },
  );

  compare(
    'the command inherits the open descriptors, and no others',
    'a b c 0 1 2 3 5 12',
    async (terminal, under) => {
      const script = 'exec >result; cat /dev/fd/3 /dev/fd/5 /dev/fd/12; ls -v /proc/$$/fd; true';
      const files = '3< <(echo a) 5< <(echo b) 12< <(echo c)';
      const result = await finish(terminal, `${under} sh -c '${script}' ${files}`);
      // The test runner may pass on descriptors with higher numbers.
      return result.replaceAll('\n', ' ').replace(/(?<= 12) .*/, '');
    },
  );
}

export function transparency(): void {
  const { fixture, open, compare } = useCases({ user: 'bash --norc -i' });

  compare(
    'Ctrl-C ends a script whose command has no terminal',
    '',
    interrupting('bash', WORK, CTRL_C, '</dev/null'),
  );
  compare('Ctrl-\\ ends a dash script', '', interrupting('dash', WORK, CTRL_BACKSLASH));

  compare('Ctrl-C ends a loop at the prompt', 'stage', async (terminal, under) => {
    terminal.enter(`for at in stage prod; do echo $at >>result; ${under} sh -c '${WORK}'; done`);
    await terminal.shows(/working \d/);
    await terminal.press(CTRL_C);
    return resultOf(terminal);
  });

  compare('Ctrl-C makes make delete a half-written target', '', async (terminal, under) => {
    const recipe = `${under} sh -c 'echo half >result; ${WORK.replace('$$', '$$$$$$$$')}'`;
    await terminal.write('Makefile', `result:\n\t@${recipe}`);
    terminal.enter('make');
    await terminal.shows(/working \d/);
    await terminal.press(CTRL_C);
    return resultOf(terminal);
  });

  compare(
    'a SIGINT to the command alone does not reach the script',
    'next step after 130',
    async (terminal, under) => {
      await startScript(terminal, 'dash', `${under} sh -c '${WORK}'`);
      process.kill(Number((await terminal.shows(/working (\d+)\s/))[1]), 'SIGINT');
      return resultOf(terminal);
    },
  );

  compare(
    'Ctrl-C in an interactive shell does not reach its caller',
    'next step after 3',
    async (terminal, under) => {
      await startScript(terminal, 'dash', `${under} env PS1='inner> ' bash --norc -i`);
      await terminal.shows(/inner> /);
      await terminal.press(CTRL_C);
      await terminal.shows(/inner> /);
      terminal.enter('exit 3');
      return resultOf(terminal);
    },
  );

  test.concurrent.for(['exec awaited -- true', 'reserve awaited --owner next'])(
    'Ctrl-C ends a script that waits in `leasehold %s`',
    async (words) => {
      const lock = `awaited-${(count += 1)}`;
      expect(await fixture().run('reserve', lock, '--owner', 'first')).toMatchObject({ code: 0 });
      using terminal = await open();
      await startScript(terminal, 'bash', `leasehold ${words.replace('awaited', lock)}`);
      await eventually('a waiter', () => fixture().waiters(lock));
      await terminal.press(CTRL_C);
      expect(await resultOf(terminal)).toBe('');
      expect(await fixture().waiters(lock)).toBe(0);
    },
  );

  compare('a command with = in its path runs', 'ran', async (terminal, under) => {
    await terminal.write('a=b', '#!/bin/sh\necho ran >result');
    return finish(terminal, `${under.replace(/^env$/, '')} ./a=b`);
  });

  compare("zsh's <(...) can be read", 'text', (terminal, under) =>
    finish(terminal, `zsh -fc '${under} cat <(echo text)' >result`),
  );

  compare('seven low descriptors reach the command', 'text', (terminal, under) =>
    finish(terminal, `${under} sh -c 'echo text >&9' 3>result 4>&3 5>&3 6>&3 7>&3 8>&3 9>&3`),
  );

  compare(
    'a file that a preloaded module opens stays away from the command',
    'errors',
    async (terminal, under) => {
      await terminal.write('agent.cjs', "require('node:fs').openSync('agent.log', 'w');");
      const list = `sh -c 'ls -l /proc/$$/fd' 2>errors | grep -Eo 'agent.log|errors' >result`;
      return finish(terminal, `NODE_OPTIONS='--require ./agent.cjs' ${under} ${list}`);
    },
  );

  compare("make's job server reaches a nested make", 'built', async (terminal, under) => {
    await terminal.write('Makefile', `outer:\n\t@${under} $(MAKE) inner\ninner:\n\t@echo built`);
    return finish(terminal, 'make -s -j2 >result 2>&1');
  });

  /** Closes the terminal under a job, which then writes its result if it survives. */
  const hangingUp =
    (lineOf: (job: string) => string): Play =>
    async (terminal, under) => {
      await terminal.write('job', 'echo $$ >pid; tool 0; echo survived >result');
      terminal.enter(lineOf(`${under.replace('leasehold', terminal.leasehold)} sh job`));
      const job = await eventually('the job', () => Number(terminal.read('pid')));
      await terminal.close();
      await eventually(
        'the effect of SIGHUP',
        () => !liveProcess(job) || ignoresSignal(job, 'SIGHUP'),
      );
      await terminal.openGate();
      await untilDead(job);
      return terminal.read('result').trim();
    };
  compare(
    'a job under nohup outlasts its terminal',
    'survived',
    hangingUp((job) => `nohup ${job} &`),
  );
  compare(
    'so does one without input',
    'survived',
    hangingUp((job) => `nohup ${job} </dev/null &`),
  );
  compare(
    'so does a step of a script under nohup',
    'survived',
    hangingUp((job) => `nohup sh -c "${job} </dev/null; true" &`),
  );
  compare(
    'so does a job that a dash script starts with nohup',
    'survived',
    hangingUp((job) => `dash -c "nohup ${job} >log 2>&1 & sleep 1000"`),
  );
  compare(
    'so does a nested job under nohup',
    'survived',
    hangingUp((job) => `nohup ${ENTRIES.exec(`outer-${(count += 1)}`)} ${job} &`),
  );
  compare(
    'so does a step in the foreground of a script that ignores SIGHUP',
    'survived',
    hangingUp((job) => `dash -c "trap '' HUP; ${job}; true"`),
  );
  compare(
    'a job without nohup ends with its terminal',
    '',
    hangingUp((job) => `${job} >log &`),
  );
  compare(
    'so does a nested command in the foreground',
    '',
    hangingUp((job) => `${ENTRIES.exec(`outer-${(count += 1)}`)} ${job}`),
  );

  for (const [redirection, terminals] of [
    ['', '0 1 2'],
    ['>out', '0 2'],
    ['2>log', '0 1'],
    ['</dev/null >out', '2'],
  ] as const) {
    compare(
      `ignoring SIGHUP changes no stream of \`command ${redirection}\``,
      terminals,
      async (terminal, under) => {
        await terminal.write(
          'step',
          'for fd in 0 1 2; do [ -t $fd ] && all="$all $fd"; done; echo $all >result',
        );
        await terminal.write('backup', `trap '' HUP\n${under} sh step ${redirection}\ntrue`);
        return finish(terminal, 'bash backup');
      },
    );
  }

  compare('ignoring SIGHUP drops no variable', 'a b', (terminal, under) => {
    const words = under.replace('leasehold', terminal.leasehold);
    return finish(terminal, `env 'db-name=a b' nohup ${words} printenv db-name >result 2>log`);
  });

  test.concurrent.for(['', '</dev/null'])(
    'Ctrl-Z does not suspend `exec %s` in a script that ignores it',
    async (redirection) => {
      using terminal = await open();
      const under = ENTRIES.exec(`ignored-${(count += 1)}`);
      await startScript(terminal, 'bash', `trap '' TSTP\n${under} tool 7 ${redirection}`);
      await terminal.shows(/tool \d+ started/);
      await terminal.press(CTRL_Z);
      await terminal.shows(/\^Z/);
      await terminal.openGate();
      expect(await resultOf(terminal)).toBe('next step after 7');
    },
  );

  test.concurrent('a wait under nohup outlasts its terminal', async () => {
    expect(await fixture().run('reserve', 'hangup', '--owner', 'first')).toMatchObject({ code: 0 });
    using terminal = await open();
    terminal.enter(`nohup ${ENTRIES.exec('hangup')} touch result &`);
    await eventually('a waiter', () => fixture().waiters('hangup'));
    await terminal.close();
    await fixture().run('unreserve', 'hangup', '--owner', 'first');
    await eventually('the command', () => terminal.hasFile('result'));
  });

  compare(
    'the terminal echoes after a pager has quit first',
    'icanon echo',
    async (terminal, under) => {
      // The command starts after less has changed the modes.
      const late = `until stty -a </dev/tty | grep -q -- -icanon; do sleep 0.05; done`;
      const modes = `stty -a | grep -Eow -- '-?(icanon|echo)' | xargs >result`;
      const work = `sh -c 'seq 1000 1500; tool 0 >/dev/null'`;
      terminal.enter(
        `stty sane; { ${late}; ${under} ${work}; } | { TERM=xterm less; touch quit; }; ${modes}`,
      );
      await terminal.shows(/1001/);
      await terminal.press('q');
      await eventually('the exit of less', () => terminal.hasFile('quit'));
      await terminal.openGate();
      await eventually('the modes', () => terminal.read('result'));
      return resultOf(terminal);
    },
  );

  // Like Terraform, the tool lets its provider finish the call.
  const TOOL = `
    const provider = require('node:child_process').spawn('tool', ['0']);
    provider.stdout.once('data', () => console.log('working', process.pid));
    provider.on('exit', (code, signal) => require('node:fs').writeFileSync('result', signal ?? 'finished'));
    process.on('SIGTERM', () => console.log('cancelling'));`;
  compare('SIGTERM spares the provider of a tool', 'finished', async (terminal, under) => {
    await terminal.write('apply.cjs', TOOL);
    terminal.enter(`${under} '${process.execPath}' apply.cjs | cat &`);
    await terminal.shows(/working \d/);
    terminal.enter('kill $(jobs -p)');
    await terminal.shows(/cancelling/);
    await terminal.openGate();
    return resultOf(terminal);
  });
}

/** Registers the cases for an imitation of macOS: it has no `/proc`, and bash as `/bin/sh`. */
export function transparencyWithoutProcfs(): void {
  const { compare } = useCases({ user: 'bash --norc -i', system: 'bash', hidesProcfs: true });

  const inBackground: Play = async (terminal, under) => {
    terminal.enter(`${under} bash -c 'tool 0; echo finished >&3' 3>result &`);
    await terminal.shows(/tool \d+ started/);
    await terminal.expectPrompt();
    await terminal.openGate();
    return resultOf(terminal);
  };
  const withPs =
    (script: string, play: Play): Play =>
    async (terminal, under) => {
      await terminal.write('ps', `#!/bin/sh\n${script}`);
      return play(terminal, under);
    };

  compare('a background job leaves the terminal to the shell', 'finished', inBackground);
  compare(
    'a background job leaves the terminal if ps fails',
    'finished',
    withPs('exit 1', inBackground),
  );
  compare(
    'a background job starts if ps is stopped',
    'finished',
    withPs('kill -STOP $$', inBackground),
  );

  compare(
    'a foreground job can read its input if ps fails',
    'words',
    withPs('exit 1', async (terminal, under) => {
      terminal.enter(`${under} sh -c 'echo "working $$"; read -r line; echo "$line" >result'`);
      await terminal.shows(/working \d/);
      terminal.enter('words');
      return resultOf(terminal);
    }),
  );

  compare(
    'a foreground job gets the terminal, and Ctrl-C ends its script',
    '',
    interrupting('zsh -f', `: </dev/tty; ${handling(1)}`),
  );
}
