/**
 * Implements `npm run test:clients [-- LANGUAGE...]`. Runs the linters and tests of each client package, and then the
 * test scenarios that all languages share.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { textOf } from '../../src/util/errors.ts';
import { DIST, buildIfChanged } from '../support/built.ts';
import { Cluster } from './cluster.ts';
import { runScript, selectedLanguages, type Language } from '../../harness/clients/languages.ts';

if (process.argv.length > 2) process.env.LEASEHOLD_CLIENTS = process.argv.slice(2).join(',');
const languages = selectedLanguages();

await buildIfChanged();
// Run the package checks before the scenarios, not in parallel. Otherwise the compilers could use so much CPU that the
// sessions in the scenarios expire.
const results = [...(await checkPackages()), await runScenarios()];
process.exitCode = results.every(Boolean) ? 0 : 1;

async function checkPackages(): Promise<boolean[]> {
  await using cluster = await Cluster.start();
  const { url } = await cluster.startSidecar();
  const check = async (language: Language): Promise<boolean> => {
    try {
      await runScript(language, 'check.sh', [], { LEASEHOLD_URL: url });
      console.log(`${language}: the linters and tests of the package passed`);
      return true;
    } catch (error) {
      console.error(textOf(error));
      return false;
    }
  };
  return await Promise.all(languages.map(check));
}

async function runScenarios(): Promise<boolean> {
  const config = join(import.meta.dirname, 'vitest.config.ts');
  const env = { ...process.env, LEASEHOLD_PROGRAM: join(DIST, 'cli/main.js') };
  const vitest = spawn('vitest', ['run', '--config', config], { stdio: 'inherit', env });
  const [code] = (await once(vitest, 'close')) as [number | null];
  return code === 0;
}
