import type { Command, Option } from 'commander';
import { invalid } from '../util/errors.ts';
import { commandFirst } from './command-first.ts';
import { tokenize, type Token } from './tokenize.ts';

/**
 * Rewrites kubectl's forms of flags into those that Commander parses. Never changes the words of a command that leasehold
 * starts.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT` if the command line probably does not mean what it says
 */
export function prepareArguments(program: Command, given: readonly string[]): readonly string[] {
  const words = commandFirst(given);
  const [name, ...rest] = words;
  const command = program.commands.find((one) => one.name() === name);
  if (!command) return words;

  const options = [...command.options, ...command.createHelp().visibleOptions(command)];
  const tokens = tokenize(options, rest);
  const position = command.registeredArguments.findIndex((one) => one.name() === 'command');
  const childProgram = tokens.filter(({ kind }) => kind === 'positional')[position];
  const own = childProgram ? tokens.slice(0, tokens.indexOf(childProgram)) : tokens;
  const child = tokens.slice(own.length);
  for (const token of own) rejectSwallowedFlag(options, token);
  if (position === 1) {
    rejectMisplacedName(own);
    rejectTakenFlags(child);
  }
  return [command.name(), ...own.flatMap(splitAtEquals), ...child.flatMap((one) => one.words)];
}

/** Splits `-n=billing`. Keeps `-n=`, so that an unset variable stays an error. */
function splitAtEquals({ flag, option, value = '', words }: Token): readonly string[] {
  const [word = '', next] = words;
  if (flag !== option?.short || next !== undefined || !/^=./s.test(value)) return words;
  return [word.slice(0, -value.length), value.slice(1)];
}

/** In `--reason $UNSET --try`, the next flag becomes the value. The error omits that flag's own value. */
function rejectSwallowedFlag(
  options: readonly Option[],
  { flag, option, words: [, value] }: Token,
): void {
  // A text such as "-no deploys today" only starts like a flag.
  if (flag === undefined || value === undefined || !/^-[^\s=]+(?:=|$)/.test(value)) return;
  const swallowed = value === '--' ? value : tokenize(options, [value])[0]?.flag;
  if (swallowed === undefined) return;
  throw invalid(
    `'${flag}' has no value, because '${swallowed}' follows it. If the value is a variable, check that it is set, and put it in double quotes. If the value starts with a dash, write ${option?.long ?? flag}=VALUE`,
  );
}

/** Without `--`, Commander also parses the command's words. The error omits values, which may be secrets. */
function rejectTakenFlags([, ...rest]: readonly Token[]): void {
  const flags = new Set(
    rest.flatMap(({ kind, flag }) => (kind === 'option-terminator' ? '--' : (flag ?? []))),
  );
  if (flags.size === 0) return;
  const list = [...flags].map((flag) => `'${flag}'`).join(', ');
  throw invalid(
    `${list} could be meant for leasehold or for the command. Put the flags for leasehold first, and then '--' before the command`,
  );
}

/** `exec $UNSET -- nice backup` would take the lock `nice`. Only a name with a leading dash has to follow `--`. */
function rejectMisplacedName(own: readonly Token[]): void {
  const [first, second] = own.filter(({ kind }) => kind !== 'option');
  const name = second?.words[0];
  if (first?.kind !== 'option-terminator' || name === undefined || name.startsWith('-')) return;
  throw invalid(
    "there is no name before '--'. Put the name there; if it is a variable, check that it is set",
  );
}
