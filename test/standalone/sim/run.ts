import { parseArgs } from 'node:util';
import { commit } from '../../support/commit.ts';
import { campaign } from './campaign.ts';
import { render, renderFailure } from './report.ts';

const usage = `Usage: npm run sim -- [--seed <n>] [--seeds <n>]

Runs the library in virtual time under injected faults. Exits with 1 if an
invariant is violated, and with 2 on any other error.

  --seed <n>        the first seed (default 1); alone, replays only that seed
  --seeds <n>       number of seeds
  --operations <n>  stop after this many lock operations
  --minutes <n>     stop after this many minutes
  --scenario <name> run only this scenario (default: chosen by the seed)
  --workers <n>     number of threads (default 1)
  --lines <n>       timeline lines to print (default 200; 40 with --seeds)
`;

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    operations: { type: 'string' },
    minutes: { type: 'string' },
    scenario: { type: 'string' },
    workers: { type: 'string', default: '1' },
    lines: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

if (values.help) {
  process.stdout.write(usage);
} else {
  const unbounded = values.operations !== undefined || values.minutes !== undefined;
  const { tally, failure, seconds } = await campaign({
    first: Number(values.seed ?? '1'),
    seeds: Number(values.seeds ?? (unbounded ? 'Infinity' : '1')),
    operations: Number(values.operations ?? 'Infinity'),
    minutes: Number(values.minutes ?? 'Infinity'),
    scenario: values.scenario,
    workers: Number(values.workers),
  });
  process.stdout.write(`${'commit'.padEnd(32)} ${commit()}\n${render(tally, seconds)}\n`);
  if (failure) {
    process.stdout.write(
      `\n${renderFailure(failure, Number(values.lines ?? (values.seeds ? '40' : '200')))}\n`,
    );
    process.exitCode = failure.invariant === undefined ? 2 : 1;
  }
}
