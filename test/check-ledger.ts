/**
 * `npm run test:ledger [-- LEDGER...]`, the last step of the full tier: fails if a test file or a test has run in no
 * project. It merges the ledgers of jobs that ran on separate machines.
 */
import { globSync, readFileSync } from 'node:fs';
import { LEDGER, neverRun, type LedgerEntry } from './support/ledger.ts';

/** `npm run package-check` runs these files, outside of the checkout. */
const PACKAGE_PROGRAMS = 'test/release/package/programs/**';

const ledgers = process.argv.slice(2);
if (ledgers.length === 0 && LEDGER !== undefined) ledgers.push(LEDGER);
if (ledgers.length === 0) {
  console.error('There is no ledger. ".ci/run --full" writes one, and then runs this check.');
  process.exit(1);
}

const files = globSync('test/**/*.test.ts', { exclude: [PACKAGE_PROGRAMS] });
const lines = ledgers.flatMap((ledger) => readFileSync(ledger, 'utf8').split('\n')).filter(Boolean);
const missing = neverRun(
  files,
  lines.map((line) => JSON.parse(line) as LedgerEntry),
);
if (missing.length === 0) console.log(`every test of ${files.length} files has run`);
else {
  console.error(`These tests ran in no project:\n${missing.map((name) => `  ${name}\n`).join('')}`);
  console.error(
    'Add each to a project of vitest.config.ts, or add a step to .ci/run that meets its condition.',
  );
  process.exitCode = 1;
}
