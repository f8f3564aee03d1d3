import { execFile } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

export const LANGUAGES = ['python', 'go', 'java'] as const;
export type Language = (typeof LANGUAGES)[number];

/** The languages in `LEASEHOLD_CLIENTS`, such as `go,java`. All of them by default. */
export function selectedLanguages(): Language[] {
  const names = process.env.LEASEHOLD_CLIENTS?.split(',') ?? LANGUAGES;
  return names.map((name) => {
    const language = LANGUAGES.find((known) => known === name);
    if (!language) throw new Error(`unknown language "${name}": use ${LANGUAGES.join(', ')}`);
    return language;
  });
}

/**
 * Installs a language's client library outside of the checkout. Then builds the driver, a test program that calls the
 * library.
 *
 * @param root - the checkout that has the client library; by default this one
 * @returns the path of the driver, which is `directory/language/driver`
 */
export async function buildDriver(
  language: Language,
  directory: string,
  root?: string,
): Promise<string> {
  const target = join(directory, language);
  await mkdir(target, { recursive: true });
  await runScript(language, 'build.sh', [target], {}, root);
  return join(target, 'driver');
}

/**
 * Runs a script in the folder of a language. The output is shown only if the script fails.
 *
 * @param root - the checkout that has the script and the client library
 */
export async function runScript(
  language: Language,
  script: 'build.sh' | 'check.sh' | 'example.sh',
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
  root = join(import.meta.dirname, '../..'),
): Promise<void> {
  const path = join(root, 'harness/clients', language, script);
  try {
    const options = { env: { ...process.env, ...env }, maxBuffer: Infinity };
    await promisify(execFile)('bash', [path, ...args], options);
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    throw new Error(`${path} failed:\n${stdout}${stderr}`, { cause: error });
  }
}
