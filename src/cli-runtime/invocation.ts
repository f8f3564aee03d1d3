import { existsSync } from 'node:fs';
import { delimiter, join, sep } from 'node:path';
import { COMMAND_TABLE } from './command-table.ts';
import { invocation, setInvocation } from './output/command-line.ts';

const VERBS = [...COMMAND_TABLE.keys()].join('|');
const COMMAND = String.raw`(?<!(?:--|npx|kubectl|by) )\bleasehold (?=(?:${VERBS})\b)`;
/** A quoted value after a flag or after `leasehold VERB`, such as the owner `'leasehold run 12'`. */
const QUOTED_ARGUMENT = /(?<=(?: -[a-z-]+|\bleasehold [a-z]+) \$?)'(?:'\\''|[^'])*'/;
const ARGUMENT_OR_COMMAND = new RegExp(`(${QUOTED_ARGUMENT.source})|${COMMAND}`, 'g');

/** Records how the user invokes this program, such as `npx leasehold`. */
export function setProgramName(words: string): void {
  setInvocation({ program: words });
}

/** Rewrites the leasehold commands in the text to match how the user invokes this program, such as `npx leasehold`. */
export function withProgramName(text: string): string {
  return text.replace(
    ARGUMENT_OR_COMMAND,
    (_, argument: string | undefined) => argument ?? `${invocation().program} `,
  );
}

/**
 * Whether the program is installed only in a project's `node_modules`. The user's shell then cannot find the program by
 * name.
 */
export function isLocal(program: string, env: NodeJS.ProcessEnv): boolean {
  if (!program.includes(`${sep}node_modules${sep}`)) return false;
  const projectBin = join('node_modules', '.bin');
  // A package manager such as npm adds `node_modules/.bin` to the PATH of the programs that it starts. The user's shell
  // does not have that PATH entry. So ignore the entry if a package manager started this process. Otherwise trust the
  // entry, because a container image may have set it permanently.
  const isRunByPackageManager = env.npm_config_user_agent !== undefined;
  return !(env.PATH ?? '')
    .split(delimiter)
    .some(
      (path) =>
        !(isRunByPackageManager && path.endsWith(projectBin)) &&
        existsSync(join(path, 'leasehold')),
    );
}
