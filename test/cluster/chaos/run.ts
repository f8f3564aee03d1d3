import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { commit } from '../../support/commit.ts';
import { runChaos, type ChaosOptions } from './chaos.ts';
import { renderPage } from './report.ts';

// Without a compile cache, every worker would compile the sources again when it starts.
process.env.NODE_COMPILE_CACHE ??= join(
  import.meta.dirname,
  '../../../node_modules/.cache/compiled',
);

const usage = `Usage: npm run chaos -- [--locks <leases|servers>] [--minutes <n>] [--seed <n>] [--workers <n>]
       [--report <file>]

Checks mutual exclusion, fencing and recovery of locks under faults, and exits with 1 on a violation. Tests locks in
Leases on two real API servers first, and then locks on three lock servers.

  --locks <which>  test only 'leases' or only 'servers'
  --minutes <n>    duration of each run (default: 2)
  --seed <n>       selects the faults (default: random, and printed)
  --workers <n>    number of processes (default: 6, or 12 for lock servers)
  --ttl <seconds>  TTL of the lock servers (default: 5)
  --report <file>  also write the report of the run on Leases to this file
  --only <a,b>     only faults with these prefixes, such as kill,link, or 'none'
  --keep <dir>     keep the histories in this directory
  --gap            print the events around the longest gap between two holders
`;

const { values } = parseArgs({
  options: {
    locks: { type: 'string' },
    minutes: { type: 'string', default: '2' },
    seed: { type: 'string' },
    workers: { type: 'string' },
    ttl: { type: 'string', default: '5' },
    report: { type: 'string' },
    only: { type: 'string' },
    keep: { type: 'string' },
    gap: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

if (values.help) process.stdout.write(usage);
else {
  if (values.keep !== undefined) mkdirSync(values.keep, { recursive: true });
  if (values.locks !== 'servers') await run('leases', values.workers ?? '6');
  if (values.locks !== 'leases') await run('servers', values.workers ?? '12');
}

async function run(locks: ChaosOptions['locks'], workers: string): Promise<void> {
  const { minutes, seed = String(Math.floor(Math.random() * 1e9)), ttl, only, keep } = values;
  const command = `npm run chaos -- --locks ${locks} --minutes ${minutes} --workers ${workers} --ttl ${ttl} --seed ${seed}`;
  process.stdout.write(`${command}\n`);
  const result = await runChaos({
    locks,
    milliseconds: Number(minutes) * 60_000,
    seed: Number(seed),
    workers: Number(workers),
    ttl: Number(ttl),
    only: only?.split(','),
    keep,
  });
  const page = renderPage(result, command, commit());
  process.stdout.write(`\n${page}\n`);
  if (values.report !== undefined && locks === 'leases') writeFileSync(values.report, page);
  if (values.gap) process.stdout.write(`${result.longestGap.join('\n')}\n`);
  for (const story of result.timelines) process.stdout.write(`\n${story}\n`);
  process.stdout.write(`violations: ${String(result.violations.length)}\n`);
  if (result.violations.length > 0) process.exitCode = 1;
}
