import type { Command, Option } from 'commander';
import { shellWord } from '../cli-runtime/output/escape.ts';
import { commandFirst } from './command-first.ts';

interface PreparedArguments {
  readonly words: readonly string[];
  readonly warnings: readonly string[];
}

/** One word of a command line, or two if a flag is followed by its value. */
interface Token {
  readonly kind: 'flag' | 'separator' | 'operand';
  readonly words: readonly [string, ...string[]];
  /** The flag without its value. Undefined if leasehold has no such flag. */
  readonly flag?: string;
}

/**
 * Rewrites kubectl's forms of flags into those that Commander parses, and finds command lines that probably do not mean
 * what they say. Never changes the words of a command that leasehold starts.
 */
export function prepareArguments(program: Command, given: readonly string[]): PreparedArguments {
  const words = commandFirst(given);
  const [name, ...rest] = words;
  const command = program.commands.find((one) => one.name() === name);
  if (!command) return { words, warnings: [] };

  const options = [...command.options, ...command.createHelp().visibleOptions(command)];
  const tokens = tokenize(options, rest);
  const position = command.registeredArguments.findIndex((one) => one.name() === 'command');
  const childProgram = tokens.filter(({ kind }) => kind === 'operand')[position];
  const own = childProgram ? tokens.slice(0, tokens.indexOf(childProgram)) : tokens;
  const child = tokens.slice(own.length);
  const hasNameAndCommand = position === 1;
  return {
    words: [command.name(), ...own.flatMap(splitAtEquals), ...child.flatMap((one) => one.words)],
    warnings: [
      ...own.flatMap((token) => swallowedFlag(options, token)),
      ...(hasNameAndCommand ? [...takenFlags(child), ...misplacedName(own)] : []),
    ],
  };
}

/** Classifies the words as Commander will. Commander itself does not report where it has found a flag. */
function tokenize(options: readonly Option[], words: readonly string[]): Token[] {
  const tokens: Token[] = [];
  const rest = [...words];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word === '--') {
      const operands = rest.map((one): Token => ({ kind: 'operand', words: [one] }));
      return [...tokens, { kind: 'separator', words: [word] }, ...operands];
    }
    // Commander takes `-` and negative numbers for operands.
    if (!/^-[^\d.]/.test(word)) {
      tokens.push({ kind: 'operand', words: [word] });
      continue;
    }
    const found = flagOf(options, word);
    const value = found?.option.required && found.flag === word ? rest.splice(0, 1) : [];
    tokens.push({ kind: 'flag', words: [word, ...value], ...(found && { flag: found.flag }) });
  }
  return tokens;
}

/** Returns the flag at the start of a word. For combined short flags such as `-Ao`, the option is the last one. */
function flagOf(
  options: readonly Option[],
  word: string,
): { flag: string; option: Option } | undefined {
  if (word.startsWith('--')) {
    const [flag = ''] = word.split('=', 1);
    const option = options.find(({ long }) => long === flag);
    return option && { flag, option };
  }
  for (let end = 2; ; end += 1) {
    const option = options.find(({ short }) => short === `-${word.charAt(end - 1)}`);
    if (!option) return undefined;
    if (option.required || end === word.length) return { flag: word.slice(0, end), option };
  }
}

/** Splits `-n=billing`. Keeps `-n=`, so that an unset variable stays an error. */
function splitAtEquals({ flag, words }: Token): readonly string[] {
  if (flag === undefined || flag.startsWith('--')) return words;
  const [, value] = /^=(.+)$/s.exec(words[0].slice(flag.length)) ?? [];
  return value === undefined ? words : [flag, value];
}

/** In `--reason $UNSET --try`, the next flag becomes the value. The warning omits that flag's own value. */
function swallowedFlag(options: readonly Option[], { flag, words: [, value] }: Token): string[] {
  // A text such as "-no deploys today" only starts like a flag.
  if (flag === undefined || value === undefined || !/^-[^\s=]+(?:=|$)/.test(value)) return [];
  const swallowed = flagOf(options, value)?.flag;
  if (swallowed === undefined) return [];
  return [
    `'${swallowed}' is used as the value of '${flag}', not as a flag. If that value comes from a variable, check that it is set, and put it in double quotes`,
  ];
}

/** Without `--`, Commander also parses the command's words. The warning omits values, which may be secrets. */
function takenFlags([program, ...rest]: readonly Token[]): string[] {
  const flags = new Set(
    rest.flatMap(({ kind, flag }) => (kind === 'separator' ? '--' : (flag ?? []))),
  );
  if (!program || flags.size === 0) return [];
  const name = shellWord(program.words[0]);
  const list = [...flags].map((flag) => `'${flag}'`).join(', ');
  return [
    `${name} does not get ${list}, which leasehold takes for its own. Put the flags for leasehold first, and then '--' before ${name}`,
  ];
}

/** `exec $UNSET -- nice backup` takes the lock `nice`. Only a name with a leading dash has to follow `--`. */
function misplacedName(own: readonly Token[]): string[] {
  const [first, second] = own.filter(({ kind }) => kind !== 'flag');
  const name = second?.words[0];
  if (first?.kind !== 'separator' || name === undefined || name.startsWith('-')) return [];
  return [
    `there is no name before '--', so ${shellWord(name)} is used as the name, not as the command. Put the name before '--'; if it is a variable, check that it is set`,
  ];
}
