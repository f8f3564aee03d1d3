import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { readPage } from '../../../harness/docs/tables.ts';
import { Program } from '../../../harness/process/program.ts';

/**
 * Two consecutive fencing tokens from a cluster with 19-digit resourceVersions, such as GKE. The two tokens are equal
 * when converted to doubles.
 */
export const LARGE_TOKENS = {
  stale: '115579056352643713662976',
  current: '115579056352643713662977',
} as const;

export const GUIDE = 'docs/guides/fencing.md';

const outputs = new Map<string, string>();

/** Returns the output of `leasehold fence`. */
export async function script(...args: readonly string[]): Promise<string> {
  const key = JSON.stringify(args);
  const cached = outputs.get(key);
  if (cached !== undefined) return cached;
  const { code, output, errors } = await Program.start(['fence', ...args], {}).finished;
  expect({ code, errors }).toEqual({ code: 0, errors: '' });
  outputs.set(key, output);
  return output;
}

/**
 * Returns the SQL that `leasehold fence` printed in the released commit b5bcb804. The first part is the output for
 * `--table prices`. The second part is the output for `--table account --lock 'account-{id}'`. `mysql-wide` is the
 * output of 0.14.0 for `--table prices`, which takes tokens of any size. Never edit the files in `released/`.
 */
export function releasedScript(name: 'postgres' | 'mysql' | 'mysql-wide'): string {
  return readFileSync(new URL(`released/fence-${name}.sql`, import.meta.url), 'utf8');
}

/** Extracts the uninstall statements from the comments of the scripts. */
export function uninstallStatements(...texts: readonly string[]): string {
  const pattern = /^--.*?((?:(?:DROP|CALL) [^;\n]+; ?)+)$/gm;
  const found = texts.flatMap((text) => [...text.matchAll(pattern)]);
  return [...new Set(found.map(([, statements = '']) => statements))].toReversed().join('\n');
}

/**
 * Runs a command with this input, and returns its output. If the command fails, throws an error that contains its
 * stderr.
 */
export function pipe(command: string, args: readonly string[], input: string): string {
  const { status, stdout, stderr, error } = spawnSync(command, args, { input, encoding: 'utf8' });
  if (status !== 0) throw error ?? new Error(stderr);
  return stdout.trim();
}

/**
 * Extracts the fencing example for this database from docs/guides/fencing.md: the definition of the token column, and the
 * UPDATE statement.
 */
export function columnRecipe(database: 'PostgreSQL' | 'MySQL'): {
  definition: string;
  update: string;
} {
  const page = readPage(GUIDE);
  const [, definition] = /^ALTER TABLE account ADD (.+);$/m.exec(page) ?? [];
  const [, update] = new RegExp(`^-- ${database}.*\\n(UPDATE .+);$`, 'm').exec(page) ?? [];
  if (!definition || !update)
    throw new Error(`docs/guides/fencing.md has no recipe for ${database}`);
  return { definition, update };
}

/** Extracts the statements of the guide that let the role `app` pass tokens. */
export function grantsOfGuide(database: 'PostgreSQL' | 'MySQL'): string {
  const [, grants] =
    new RegExp(`-- ${database}.*\\n((?: *GRANT .*\\n)+)`).exec(readPage(GUIDE)) ?? [];
  if (!grants) throw new Error(`${GUIDE} has no grants for ${database}`);
  return grants;
}
