import { Command } from 'commander';
import { addClusterOptions } from '../cli-runtime/connection-options.ts';

/**
 * Moves leading connection flags after the subcommand, so that `leasehold -n billing ls` works as it does in kubectl.
 */
export function commandFirst(words: readonly string[]): readonly string[] {
  const { options } = addClusterOptions(new Command());
  let at = 0;
  for (let word = words[at]; word !== undefined; word = words[at]) {
    const [flag] = word.split('=', 1);
    const isAlone = options.some(({ short, long }) => word === short || word === long);
    // Every connection flag takes a value, so skip two words.
    if (isAlone) at += 2;
    else if (options.some(({ short, long }) => flag === long || isAttached(word, short))) at += 1;
    else break;
  }
  const [command, ...others] = words.slice(at);
  return command === undefined ? words : [command, ...words.slice(0, at), ...others];
}

/** Whether the word is a short flag with its value attached, such as `-nbilling`. */
function isAttached(word: string, short: string | undefined): boolean {
  return short !== undefined && word.startsWith(short);
}
