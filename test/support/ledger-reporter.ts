import { appendFileSync } from 'node:fs';
import type { Reporter, TestModule } from 'vitest/node';
import { LEDGER, type LedgerEntry } from './ledger.ts';

/** Appends the tests of each finished file to the ledger. */
export default class LedgerReporter implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    if (LEDGER === undefined) return;
    const lines = [...module.children.allTests()].map((test) => {
      const { state } = test.result();
      const hasRun = state === 'passed' || state === 'failed';
      const entry: LedgerEntry = { file: module.relativeModuleId, title: test.name, hasRun };
      return `${JSON.stringify(entry)}\n`;
    });
    appendFileSync(LEDGER, lines.join(''));
  }
}
