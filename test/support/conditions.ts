/** Conditional tests. Use these functions instead of `skip`, `skipIf` and `runIf`. */
import { existsSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { describe, test, type TestContext } from 'vitest';

/** Registers tests and suites, depending on a condition. */
interface Registrar {
  readonly test: (title: string, body: (context: TestContext) => unknown) => void;
  readonly describe: (title: string, body: () => void) => void;
}

/** Something that has to be installed or granted. */
export interface Requirement {
  /** Completes the phrase "needs ...". */
  readonly description: string;
  readonly isMet: boolean;
}

/**
 * Registers a test only if it applies to this server, platform or language. Otherwise it is in no report.
 * Vitest rejects a file without tests: if no test of a file applies, exclude the file in `vitest.config.ts`.
 */
export function onlyIf(applies: boolean): Registrar {
  return applies ? { test, describe } : { test: () => undefined, describe: () => undefined };
}

/**
 * Registers a test that needs more than Node. If something is missing, the test is skipped with a
 * message that names it, and fails under CI.
 */
export function needs(...requirements: readonly Requirement[]): Registrar {
  const missing = requirements.filter(({ isMet }) => !isMet).map(({ description }) => description);
  if (missing.length === 0) return { test, describe };
  const reason = `needs ${missing.join(' and ')}`;
  const registerPlaceholder = (title: string): void => {
    test(title, (context) => {
      if (process.env.CI) throw new Error(`this test ${reason}`);
      // The default reporter does not show why a test was skipped.
      process.stderr.write(`NOT TESTED: "${title}" ${reason}\n`);
      // eslint-disable-next-line no-restricted-syntax -- All other tests skip through this call.
      context.skip(reason);
    });
  };
  return { test: registerPlaceholder, describe: registerPlaceholder };
}

/** @param file - a name in the PATH, or an absolute path */
export function installed(file: string, debianPackage = file): Requirement {
  const directories = (process.env.PATH ?? '').split(delimiter);
  return {
    description: `${file} (apt-get install ${debianPackage})`,
    isMet: directories.some((directory) => existsSync(resolve(directory, file))),
  };
}

/** For `Program.spawnInTerminal`. The `script` of macOS has other options. */
export const TERMINAL: Requirement = {
  description: 'script of util-linux (apt-get install bsdutils)',
  isMet: process.platform === 'linux' && installed('script').isMet,
};

export const POSTGRES = installed('/usr/lib/postgresql', 'postgresql');
export const REDIS = installed('redis-server');
