import type { Command } from 'commander';
import { becomeSupervisor } from '../../../supervisor/become-supervisor.ts';
import { losesDescriptorsOnExec } from '../../../supervisor/descriptors.ts';

const MANUAL = `
Use it for the command of a container, after a small init such as tini:
  ENTRYPOINT ["tini", "--", "leasehold", "run", "--"]
  CMD ["node", "app.js"]

The command
  uses stdin, stdout, stderr and the terminal directly. INT, TERM, HUP, QUIT,
  USR1, USR2 and WINCH are forwarded to it, and a second TERM kills it.
  leasehold run ends with its exit code. If TERM is sent to the whole process
  group or cgroup, the command gets it twice. To avoid that, do not use
  'tini -g', and set KillMode=mixed in systemd. The library's releaseOnSignals
  ignores the duplicate signal.

When the command dies
  by a signal, for lack of memory, or by an exit without close(), leasehold run
  releases the command's locks and leaderships, so nobody has to wait for the
  TTL. It first waits 3 s, because the command's last requests may still run:
  see the option crashDelay of connect(). The exit code is that of the command.

If the API server does not respond
  leasehold run retries the release until the TTL expires, but for at most a
  minute. After TERM or INT, it retries for at most 5 s.

Child processes
  of the command are not monitored. With 'npm start' or 'sh -c' the application
  is such a child: leasehold run prints a warning, and the application's locks
  expire by TTL. Start the program directly, or use exec in the script. The
  program must run as the same user as leasehold run.
  If the command dies with a lock, its child processes get SIGTERM, and SIGKILL
  after the crash delay. Only then does the wait for the release begin.

The API server
  must be the one that the command uses. leasehold run connects to it with its
  own service account or kubeconfig. It sends two GET /version requests to open
  its connections in advance, and closes idle connections after 55 s. It sends
  other requests only if the command dies.

Exit code: the command's own, or
  64     wrong usage
  126    the command was found, but cannot be executed
  127    the command was not found
  128+n  the command was ended by signal n`;

export function addRunCommand(program: Command): void {
  program
    .command('run')
    .summary('run an application, and free its locks if it dies')
    .description(
      'Runs an application. If it dies, its locks are released without waiting for the TTL.',
    )
    .usage('-- COMMAND [ARGUMENT...]')
    .argument('<command...>', 'the command to run, and its arguments')
    .addHelpText('after', MANUAL)
    .action(async (words: string[]) => {
      process.exitCode = await run(words);
    });
}

async function run(words: readonly string[]): Promise<number> {
  if (!losesDescriptorsOnExec()) becomeSupervisor(words);
  const { superviseCommand } = await import('../../../supervisor/application.ts');
  return superviseCommand(words, process.env);
}
