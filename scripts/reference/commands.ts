import { Command, Help, type Option } from 'commander';
import { format } from 'prettier';
import { addClusterOptions } from '../../src/cli-runtime/connection-options.ts';
import { COMMANDS } from '../../src/cli/commands.ts';
import { exitCodeRows } from './exit-codes.ts';

const help = new Help();

/** Flags that several commands take, and that the page lists once. */
interface FlagGroup {
  readonly name: string;
  readonly options: readonly Option[];
}

/** Returns the reference of all commands and flags, generated from their definitions. */
export async function commandsPage(): Promise<string> {
  const program = new Command('leasehold');
  for (const add of COMMANDS) add(program);
  const flagsOf = (name: string, flags: readonly string[]): Option[] =>
    (program.commands.find((command) => command.name() === name)?.options ?? []).filter(
      ({ long = '' }) => flags.includes(long),
    );
  const groups = [
    { name: 'Connection', options: addClusterOptions(new Command()).options },
    { name: 'Confirmation', options: flagsOf('trigger', ['--yes', '--dry-run', '--output']) },
    {
      name: 'Subprocess',
      options: flagsOf('exec', ['--crash-delay', '--forward-to', '--cleanup-timeout']),
    },
  ];
  const overview = program.commands.map((command) => [
    `[\`${command.name()}\`](#${command.name()})`,
    escaped(command.description()),
  ]);
  const parts = [
    '# Commands and flags',
    '<!-- Written by `npm run reference` from the commands in src/cli. -->',
    '`leasehold COMMAND --help` adds details and examples. [Inspect and repair](../operations/inspect-and-repair.md) explains the output.',
    table(['command', 'what it does'], overview),
    ...groups.flatMap(({ name, options }) => [
      `## ${name} flags`,
      table(['flag', 'meaning'], options.map(optionRow)),
    ]),
    ...program.commands.flatMap((command) => sectionOf(command, groups)),
    '## Exit codes',
    'A command that runs another one, such as `exec`, passes on its exit code. These codes are those of leasehold itself:',
    table(['code', 'meaning'], exitCodeRows()),
  ];
  return format(parts.join('\n\n'), { parser: 'markdown' });
}

function sectionOf(command: Command, groups: readonly FlagGroup[]): string[] {
  const isSame = (one: Option, other: Option): boolean =>
    one.flags === other.flags && one.description === other.description;
  const taken = groups.filter(({ options }) =>
    options.every((flag) => command.options.some(({ long }) => long === flag.long)),
  );
  const shared = taken.flatMap(({ options }) => options);
  const links = taken.map(({ name }) => `[${name}](#${name}-flags)`.toLowerCase());
  // A command that gives a shared flag another meaning lists that flag itself.
  const own = command.options.filter(
    (option) => !option.hidden && !shared.some((flag) => isSame(flag, option)),
  );
  const rows = [
    ...help
      .visibleArguments(command)
      .map((argument) => [`\`${argument.name()}\``, escaped(help.argumentDescription(argument))]),
    ...own.map(optionRow),
  ];
  return [
    `## ${command.name()}`,
    `\`\`\`text\n${help.commandUsage(command)}\n\`\`\``,

    ...(rows.length > 0 ? [table(['argument or flag', 'meaning'], rows)] : []),
    ...(links.length > 0 ? [`Shared flags: ${links.join(', ')}.`] : []),
  ];
}

function optionRow(option: Option): string[] {
  return [`\`${option.flags}\``, escaped(help.optionDescription(option))];
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n');
}

/** Converts plain text to one line of Markdown. */
function escaped(text: string): string {
  return text.replaceAll(/\s+/g, ' ').replaceAll(/[<*\\]/g, '\\$&');
}
