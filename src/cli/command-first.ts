import { Command } from 'commander';
import { addClusterOptions } from '../cli-runtime/connection-options.ts';
import { tokenize } from './tokenize.ts';

/**
 * Moves leading connection flags after the subcommand, so that `leasehold -n billing ls` works as it does in kubectl.
 */
export function commandFirst(words: readonly string[]): readonly string[] {
  const { options } = addClusterOptions(new Command());
  const tokens = tokenize(options, words);
  const end = tokens.findIndex(({ option }) => option === undefined);
  if (end === -1) return words;
  const flags = tokens.slice(0, end).flatMap((token) => token.words);
  return words.slice(flags.length).toSpliced(1, 0, ...flags);
}
