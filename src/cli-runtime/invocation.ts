import { existsSync } from 'node:fs';
import { delimiter, join, sep } from 'node:path';
import { invocation, setInvocation } from './output/command-line.ts';

const COMMAND =
  /(?<!(?:--|npx|kubectl|by) )\bleasehold (?=(?:completion|dashboard|describe|dev|doctor|elect|exec|fence|ls|operator|pause|probe|release|resign|resize|resume|revoke|run|server|sidecar|trigger|watch)\b)/g;

/** Sets by which words the user starts this program. */
export function typeAs(words: string): void {
  setInvocation({ program: words });
}

/** The text with its commands of leasehold as the user can type them here. */
export function toType(text: string): string {
  return text.replace(COMMAND, `${invocation().program} `);
}

/** Whether the program is in the `node_modules` of a project, where the user's shell does not find it. */
export function isLocal(program: string, env: NodeJS.ProcessEnv): boolean {
  if (!program.includes(`${sep}node_modules${sep}`)) return false;
  const ofProject = join('node_modules', '.bin');
  // Package managers put this folder on the PATH of what they start. An image may have it there for good.
  const isStarted = env.npm_config_user_agent !== undefined;
  return !(env.PATH ?? '')
    .split(delimiter)
    .some(
      (path) => !(isStarted && path.endsWith(ofProject)) && existsSync(join(path, 'leasehold')),
    );
}
