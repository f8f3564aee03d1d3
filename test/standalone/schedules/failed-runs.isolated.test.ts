import { expect, it } from 'vitest';
import { SILENT_LOGGER } from '../../../harness/util/silent-logger.ts';
import type { ConnectOptions } from '../../../src/index.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { processWarnings } from '../support/diagnostics.ts';

/** Runs a job that throws in its first two runs, and returns the process warnings. */
async function warningsOfFailures(options: ConnectOptions): Promise<string[]> {
  const warnings = processWarnings();
  await using server = await ApiServer.start();
  await using leasehold = await connectToServer(server, options);
  let runs = 0;
  await new Promise<void>((resolve) => {
    const job = leasehold.job('report', { every: '1s', atMost: '1m' });
    const running = job.run(() => {
      runs += 1;
      if (runs <= 2) throw new Error('no paper');
      // Let this run end first, because a stopped run causes a warning too.
      setImmediate(resolve);
    });
    running.catch(() => undefined);
  });
  return warnings;
}

it.each([
  ['by default', {}],
  ['beside onEvent', { onEvent: () => undefined }],
])('a failed job emits a process warning %s', async (_, options) => {
  const warnings = await warningsOfFailures(options);
  expect(warnings).toHaveLength(2);
  expect(warnings[0]).toMatch(
    /^leasehold: the run of job report for .* ended \(failed\): no paper/,
  );
});

it('a failed job emits no process warning if there is a logger', async () => {
  expect(await warningsOfFailures({ logger: SILENT_LOGGER })).toEqual([]);
});
