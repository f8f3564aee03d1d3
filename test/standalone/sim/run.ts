import { parseArgs } from 'node:util';
import { commit } from '../../support/commit.ts';
import { campaign } from './campaign.ts';
import { render, renderFailedSeeds, renderFailure, type FailedSeed } from './report.ts';

const usage = `Usage: npm run sim -- [--seed <n>] [--seeds <n>]

Runs the library in virtual time under injected faults. Exits with 1 if an
invariant is violated, and with 2 on any other error.

  --seed <n>        the first seed (default 1); alone, replays only that seed
  --seeds <n>       number of seeds
  --operations <n>  stop after this many lock operations, and fail if another
                    limit ends the run earlier
  --minutes <n>     stop after this many minutes
  --scenario <name> run only this scenario (default: chosen by the seed)
  --workers <n>     number of threads (default 1)
  --bail            stop at the first failure (default: report all)
  --lines <n>       timeline lines to print (default 200; 40 with --seeds)
`;

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string' },
    operations: { type: 'string' },
    minutes: { type: 'string' },
    scenario: { type: 'string' },
    workers: { type: 'string' },
    lines: { type: 'string' },
    bail: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

if (values.help) process.stdout.write(usage);
else process.exitCode = await main();

async function main(): Promise<number> {
  const isUnbounded = values.operations !== undefined || values.minutes !== undefined;
  const first = numberOf('seed', 1);
  const operations = numberOf('operations', Infinity);
  const options = {
    first,
    seeds: numberOf('seeds', isUnbounded ? Infinity : 1),
    operations,
    minutes: numberOf('minutes', Infinity),
    scenario: values.scenario,
    workers: numberOf('workers', 1),
    bail: values.bail,
  };
  const lines = numberOf('lines', values.seeds === undefined ? 200 : 40);
  process.stdout.write(`${'commit'.padEnd(32)} ${commit()}\n`);
  process.stdout.write(`${'first seed'.padEnd(32)} ${first}\n`);
  const failed: FailedSeed[] = [];
  const { tally, seconds } = await campaign({
    ...options,
    onFailure: (failure) => {
      const { seed, scenario, invariant } = failure;
      failed.push({ seed, scenario, invariant });
      process.stdout.write(`\n${renderFailure(failure, lines)}\n\n`);
    },
  });
  // With --bail, the output ends with the failure.
  if (!values.bail || failed.length === 0) process.stdout.write(`${render(tally, seconds)}\n`);
  if (failed.length > 0) {
    process.stdout.write(`${renderFailedSeeds(failed)}\n`);
    return failed.some(({ invariant }) => invariant !== undefined) ? 1 : 2;
  }
  if (values.operations !== undefined && tally.operations < operations) {
    fail(
      `only ${tally.operations} of ${operations} lock operations ran: ` +
        'raise --minutes or --seeds',
    );
  }
  return 0;
}

function numberOf(flag: Exclude<keyof typeof values, 'bail' | 'help'>, fallback: number): number {
  const text = values[flag];
  if (text === undefined) return fallback;
  const value = Number(text);
  const isValid =
    flag === 'minutes' ? value > 0 : Number.isInteger(value) && value >= (flag === 'seed' ? 0 : 1);
  return isValid ? value : fail(`--${flag} must be a positive number, not "${text}"`);
}

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}
