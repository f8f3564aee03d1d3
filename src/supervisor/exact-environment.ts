import { spawnSync } from 'node:child_process';

const ENV = '/usr/bin/env';
const PREFIX = 'LEASEHOLD_VARIABLE_';

export interface Invocation {
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/**
 * Returns an invocation for a shell, by which the command gets exactly its environment. dash drops variables such as
 * `TF_VAR_db-name`, and all shells change some, such as `PWD`.
 *
 * Each `NAME=value` travels in a variable with a plain name, which `env -S` expands. So no value is an argument, which
 * `ps` would show. BusyBox has no `env -S`, but its shell drops no variable.
 */
export function throughShell({ words, environment }: Invocation): Invocation {
  if (!canExpand()) return { words, environment };
  const copies = Object.entries(environment).flatMap(([name, value], index) =>
    value === undefined ? [] : [[`${PREFIX}${index}`, `${name}=${value}`] as const],
  );
  const assignments = copies.map(([copy]) => `\${${copy}}`).join(' ');
  // `env` would take such a command for a further assignment.
  const launcher = words[0]?.includes('=') ? ['/usr/bin/nice', '-n', '0', '--'] : [];
  return {
    words: [ENV, '-S', `-i -- ${assignments}`, ...launcher, ...words],
    environment: { ...environment, ...Object.fromEntries(copies) },
  };
}

function canExpand(): boolean {
  const probe = 'a-b=c d';
  const { stdout } = spawnSync(ENV, ['-S', '-i -- ${PROBE}'], {
    env: { PROBE: probe },
    encoding: 'utf8',
  });
  return stdout === `${probe}\n`;
}
