import { Command, CommanderError } from 'commander';
import { COMMIT, VERSION, checkRuntime } from '../client/version.ts';
import { exit } from '../cli-runtime/exit.ts';
import { EXIT } from '../cli-runtime/exit-codes.ts';
import { COMMANDS } from './commands.ts';
import { prepareArguments } from './prepare-arguments.ts';
import { isLocal } from '../cli-runtime/invocation.ts';
import { exitCodeOfError } from '../cli-runtime/exit-code-of.ts';
import { printable } from '../cli-runtime/output/escape.ts';
import { print, flushStdout } from '../cli-runtime/output/stdout.ts';
import { flushStderr, printMessage } from '../cli-runtime/stderr.ts';
import { setInvocation } from '../cli-runtime/output/command-line.ts';

const MANUAL = `
leasehold uses the same kubeconfig as kubectl, or in a Pod its service account.
If the two name different clusters or namespaces, exec, elect, reserve and
unreserve need --in-cluster, or --context or -n. The operator, the sidecar and
the lock server then use the service account.

With kubectl-leasehold on the PATH, leasehold is also a kubectl plugin:
'kubectl leasehold exec ...'.

Commands that use the cluster also take kubectl's --as, --as-group, --as-uid,
--cluster, --user and --request-timeout. 'leasehold -n billing ls' works, too.
A name with a leading dash must follow --. Run suggested commands in bash or
zsh, because other shells may misread how they quote unprintable characters.

Each command has its own help, such as 'leasehold exec --help'.`;

/** @param programName - how the user invokes the program, such as `npx leasehold` */
function createProgram(programName: string): Command {
  const program = new Command(programName)
    .description('Distributed locks and leader election on Kubernetes Leases.')
    .version(VERSION, '-V, --version', 'print the version (the commit goes to stderr)')
    .helpOption('-h, --help', 'print this help')
    .helpCommand(false)
    // List only the names of commands, as kubectl does, so that each summary fits on one line.
    .configureHelp({ subcommandTerm: (command) => command.name() })
    .enablePositionalOptions()
    .exitOverride()
    .showHelpAfterError(`leasehold: see '${programName} --help' or '${programName} COMMAND --help'`)
    .configureOutput({
      writeOut: (text) => void print(text),
      outputError: (text, write) => {
        // The error quotes the user's arguments. Only the last line break, and that before a hint, are Commander's.
        const lines = text.replace(/^error: /, 'leasehold: ').split(/\n(?=$|\(Did you mean)/);
        write(lines.map(printable).join('\n'));
      },
    })
    .addHelpText('after', MANUAL)
    .hook('preAction', async (_, command) => {
      if (command.getOptionValue('output') !== 'yaml') return;
      const { useYaml } = await import('../cli-runtime/output/json.ts');
      await useYaml();
      // Commands treat `-o yaml` as `-o json`, and the output functions convert the JSON to YAML.
      command.setOptionValue('output', 'json');
    });
  for (const add of COMMANDS) add(program);
  for (const command of program.commands) {
    command.showHelpAfterError(`leasehold: see '${programName} ${command.name()} --help'`);
  }
  return program;
}

/**
 * Runs the command line of this process.
 *
 * @param name - the program name: `leasehold`, the kubectl plugin `kubectl-leasehold`, or `kubectl_complete-leasehold`,
 *   which prints completions for kubectl and never runs a command
 */
export async function start(name: string): Promise<void> {
  const words = process.argv.slice(2);
  try {
    checkRuntime();
    if (name.startsWith('kubectl_complete-')) {
      await printCompletions(words);
    } else if (words[0] === '__complete') {
      await printCompletions(words.slice(1));
    } else {
      const isPlugin = name.startsWith('kubectl-');
      const isInProject = isLocal(process.argv[1] ?? '', process.env);
      const programName = `${isPlugin ? 'kubectl ' : isInProject ? 'npx ' : ''}leasehold`;
      setInvocation({ program: programName });
      const program = createProgram(programName);
      await program.parseAsync(prepareArguments(program, words), { from: 'user' });
    }
  } catch (error) {
    if (error instanceof CommanderError && error.code === 'commander.version') await printCommit();
    if (error instanceof CommanderError) process.exitCode = error.exitCode === 0 ? 0 : EXIT.usage;
    else process.exitCode = exitCodeOfError(error);
  }
  await flushStdout();
  await flushStderr();
  // Do not wait for timers and idle connections of the library.
  exit();
}

/** Prints to stderr, because scripts expect nothing but the version on stdout. */
async function printCommit(): Promise<void> {
  if (COMMIT === undefined) return;
  await flushStdout();
  printMessage(`built from commit ${COMMIT}`);
}

/** Prints the completions for the last word. */
async function printCompletions(words: readonly string[]): Promise<void> {
  const { complete } = await import('./complete.ts');
  const lines = await complete(createProgram('leasehold'), words);
  await print(`${lines.join('\n')}\n`);
}
