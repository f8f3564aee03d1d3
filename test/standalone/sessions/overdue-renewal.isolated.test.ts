import { expect, test, vi } from 'vitest';
import { warningPrinter } from '../../../src/cli-runtime/connection-options.ts';
import { printMessage } from '../../../src/cli-runtime/stderr.ts';
import { logTo } from '../../../src/client/log.ts';
import type { LeaseholdEvent } from '../../../src/util/events.ts';
import { recordingLogger } from '../support/diagnostics.ts';

vi.mock('../../../src/cli-runtime/stderr.ts');

/** A warning in time, and one whose timer has fired after a pause of the process. */
const WARNINGS = [4_000, -900].map((validForMs): LeaseholdEvent => ({
  type: 'session-warning',
  session: 'a',
  validForMs,
}));

test('the log never states a negative time until the locks are lost', () => {
  const { logger, lines } = recordingLogger();
  WARNINGS.forEach(logTo(logger));
  expect(lines.map(({ message }) => /lost in (\S+) s/.exec(message)?.[1])).toEqual(['4.0', '0.0']);
});

test('a command warns about an overdue renewal only while the renewal can still succeed', () => {
  WARNINGS.forEach(warningPrinter());
  expect(printMessage).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('lost in 4.0 s'));
});
