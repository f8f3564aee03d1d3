import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { commit } from '../../support/commit.ts';
import { runRestore } from '../restore/scenarios.ts';
import { runChaos, type ChaosOptions } from './chaos.ts';
import { MEMBER_FAULTS } from './fault-plans.ts';
import { renderPage } from './report.ts';

// Without a compile cache, every worker would compile the sources again when it starts.
process.env.NODE_COMPILE_CACHE ??= join(
  import.meta.dirname,
  '../../../node_modules/.cache/compiled',
);

const usage = `Usage: npm run chaos -- [--locks <leases|servers>] [--minutes <n>] [--seed <n>] [--workers <n>]
       [--replicated] [--report <file>]
       npm run chaos -- --restore

Checks mutual exclusion, fencing and recovery of locks under faults, and exits with 1 on a violation. Tests locks in
Leases on two real API servers first, and then locks on three lock servers.

  --locks <which>  test only 'leases' or only 'servers'
  --minutes <n>    duration of each run (default: 2)
  --seed <n>       selects the faults (default: random, and printed)
  --workers <n>    number of processes (default: 6, or 12 for lock servers)
  --ttl <seconds>  TTL of the lock servers (default: 5)
  --replicated     use an etcd of three members, which also loses its leader and its quorum
  --restore        instead, restore etcd from snapshots and follow docs/operations/restore.md; needs PostgreSQL
  --report <file>  also write the report of the run on Leases to this file
  --only <a,b>     only faults with these prefixes, such as kill,link, or 'none'
  --keep <dir>     keep the histories in this directory (default: in a temporary one, and only after a violation)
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
    replicated: { type: 'boolean', default: false },
    restore: { type: 'boolean', default: false },
    gap: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

if (values.help) process.stdout.write(usage);
else if (values.restore) await runRestore();
else if (![undefined, 'leases', 'servers'].includes(values.locks)) {
  process.stderr.write("--locks must be 'leases' or 'servers'\n");
  process.exitCode = 2;
} else {
  if (values.keep !== undefined) mkdirSync(values.keep, { recursive: true });
  if (values.locks !== 'servers') await run('leases', values.workers ?? '6');
  if (values.locks !== 'leases') await run('servers', values.workers ?? '12');
}

async function run(locks: ChaosOptions['locks'], workers: string): Promise<void> {
  const { minutes, seed = String(Math.floor(Math.random() * 1e9)), ttl, only, keep } = values;
  const command = `npm run chaos -- --locks ${locks} --minutes ${minutes} --workers ${workers} --ttl ${ttl} --seed ${seed}${values.replicated ? ' --replicated' : ''}`;
  process.stdout.write(`${command}\n`);
  const result = await runChaos({
    locks,
    milliseconds: Number(minutes) * 60_000,
    seed: Number(seed),
    workers: Number(workers),
    ttl: Number(ttl),
    etcdMembers: values.replicated ? 3 : 1,
    only: only?.split(','),
    keep,
  });
  const page = renderPage(result, command, commit());
  process.stdout.write(`\n${page}\n`);
  if (values.report !== undefined && locks === 'leases') writeFileSync(values.report, page);
  if (values.gap) process.stdout.write(`${result.longestGap.join('\n')}\n`);
  for (const story of result.timelines) process.stdout.write(`\n${story}\n`);
  process.stdout.write(`violations: ${result.violations.length}\n`);
  const required = values.replicated && only === undefined ? MEMBER_FAULTS : [];
  const unchecked: string[] = required.filter((kind) => !(kind in result.figures.faults));
  if (result.recoveries.expected > 0 && result.recoveries.confirmed === 0)
    unchecked.push('recovery');
  if (unchecked.length > 0) {
    process.stdout.write(
      `not checked: ${unchecked.join(', ')}. Use more --minutes or fewer --workers.\n`,
    );
  }
  if (result.violations.length > 0 || unchecked.length > 0) process.exitCode = 1;
}
