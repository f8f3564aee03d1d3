import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { commit } from '../../support/commit.ts';
import { HEAD, line, report } from './report.ts';
import { soak } from './soak.ts';

const EXIT_TIMEOUT_MS = 10_000;

const usage = `Usage: npm run soak -- [--minutes <n>] [--report <file>]

One client uses every feature, on an embedded API server that breaks its connections, stops
responding and revokes its session. Exits with 1 if memory, descriptors, handles, timers or listeners grow,
if Node warns, or if anything is left after close().

  --minutes <n>    duration of the run (default: 30)
  --report <file>  also write the Markdown report to this file
`;

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    report: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

if (values.help) {
  process.stdout.write(usage);
} else {
  const version = commit();
  process.stdout.write(`${HEAD}\n`);
  const result = await soak(Number(values.minutes) * 60_000, (sample) =>
    process.stdout.write(`${line(sample)}\n`),
  );
  const text = report(result, version);
  process.stdout.write(`\n${text}`);
  if (values.report !== undefined) writeFileSync(values.report, text);
  for (const complaint of result.complaints) process.stderr.write(`soak: ${complaint}\n`);
  process.exitCode = result.complaints.length === 0 ? 0 : 1;
  // The test runner must exit by itself too. If the runner is still alive after the timeout, print its active resources
  // and fail.
  setTimeout(() => {
    process.stderr.write(`soak: does not end: ${process.getActiveResourcesInfo().join(', ')}\n`);
    process.exit(1);
  }, EXIT_TIMEOUT_MS).unref();
}
