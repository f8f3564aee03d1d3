import { parseArgs } from 'node:util';
import type { Option } from 'commander';

/** One word of a command line, or two if a flag is followed by its value. */
export interface Token {
  readonly kind: 'option' | 'option-terminator' | 'positional';
  readonly words: readonly string[];
  /** Undefined if leasehold has no such flag. For combined short flags such as `-Ao`, it is the last one. */
  readonly option?: Option;
  /** That option as the user has spelled it, without its value. */
  readonly flag?: string;
  readonly value?: string | undefined;
}

/** Classifies the words as Commander will. Commander itself does not report where it has found a flag. */
export function tokenize(options: readonly Option[], words: readonly string[]): Token[] {
  const { tokens } = parseArgs({
    // Commander takes negative numbers for operands.
    args: words.map((word) => (/^-[\d.]/.test(word) ? word.slice(1) : word)),
    options: Object.fromEntries(
      options.map((option) => [
        option.name(),
        {
          type: option.required ? 'string' : 'boolean',
          ...(option.short === undefined ? {} : { short: option.short.slice(1) }),
        } as const,
      ]),
    ),
    strict: false,
    tokens: true,
  });
  const optionOf = (token: (typeof tokens)[number]): Option | undefined =>
    token.kind === 'option'
      ? options.find(({ short, long }) => token.rawName === short || token.rawName === long)
      : undefined;
  return [...Map.groupBy(tokens, ({ index }) => index)].map(([index, group]): Token => {
    const last = group.at(-1);
    const own = words.slice(
      index,
      index + (last?.kind === 'option' && last.inlineValue === false ? 2 : 1),
    );
    if (group[0]?.kind !== 'option') return { kind: group[0]?.kind ?? 'positional', words: own };
    const option = last && group.every(optionOf) ? optionOf(last) : undefined;
    if (!option || last?.kind !== 'option') return { kind: 'option', words: own };
    return { kind: 'option', words: own, option, flag: last.rawName, value: own[1] ?? last.value };
  });
}
