import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildDriver, selectedLanguages } from '../../harness/clients/languages.ts';

/**
 * Vitest's `globalSetup`: builds the drivers, the test programs that call each language's client. If
 * `LEASEHOLD_DRIVERS` names a directory, the drivers are kept there, and the next run reuses them.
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
