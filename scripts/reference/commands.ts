import { Command, Help, type Option } from 'commander';
import { format } from 'prettier';
import { addClusterOptions } from '../../src/cli-runtime/connection-options.ts';
import { COMMANDS } from '../../src/cli/commands.ts';

const help = new Help();

/** Returns the reference of all commands and flags, generated from their definitions. */
export async function commandsPage(): Promise<string> {
  const program = new Command('leasehold');
  for (const add of COMMANDS) add(program);
  const connection = addClusterOptions(new Command()).options;
  const overview = program.commands.map((command) => [
    `[\`${command.name()}\`](#${command.name()})`,
    escaped(help.subcommandDescription(command)),
  ]);
  const parts = [
    '# Commands and flags',
    '<!-- Written by `npm run reference` from the commands in src/cli. -->',
    '`leasehold COMMAND --help` adds details, examples and exit codes. [The command line](../operations/cli.md) explains the output.',
    table(['command', 'what it does'], overview),
    '## Connection flags',
    table(['flag', 'meaning'], connection.map(optionRow)),
    ...program.commands.flatMap((command) => sectionOf(command, connection)),
  ];
  return format(parts.join('\n\n'), { parser: 'markdown' });
}

function sectionOf(command: Command, connection: readonly Option[]): string[] {
  const isSame = (one: Option, other: Option): boolean =>
    one.flags === other.flags && one.description === other.description;
  const connects = connection.every((flag) =>
    command.options.some(({ long }) => long === flag.long),
  );
  // A command that gives a connection flag another meaning lists that flag itself.
  const own = command.options.filter(
    (option) => !option.hidden && !(connects && connection.some((flag) => isSame(flag, option))),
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
    escaped(command.description()),
    ...(rows.length > 0 ? [table(['argument or flag', 'meaning'], rows)] : []),
    ...(connects ? ['It also takes the [connection flags](#connection-flags).'] : []),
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
