import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildDriver, selectedLanguages } from '../../harness/clients/languages.ts';

/**
 * Vitest's `globalSetup`. Builds the drivers, which are test programs that call the client library of each language. If
 * `LEASEHOLD_DRIVERS` names a directory, the drivers are kept there for the next test run.
 */
export default async function setup(): Promise<() => Promise<void>> {
  const kept = process.env.LEASEHOLD_DRIVERS;
  const directory = kept ?? (await mkdtemp(join(tmpdir(), 'leasehold-drivers-')));
  process.env.LEASEHOLD_DRIVERS = directory;
  const missing = selectedLanguages().filter((one) => !existsSync(join(directory, one, 'driver')));
  await Promise.all(missing.map((language) => buildDriver(language, directory)));
  return async () => {
    if (kept === undefined) await rm(directory, { recursive: true });
  };
}
