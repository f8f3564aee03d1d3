import { parseArgs } from 'node:util';
import { currentCommit } from '../../../harness/util/commit.ts';
import { commit } from '../../support/commit.ts';
import { campaign } from './campaign.ts';
import { render, renderFailure } from './report.ts';

const usage = `Usage: npm run sim -- [--seed <n>] [--seeds <n>]

Runs the library in virtual time under injected faults. Exits with 1 if an
invariant is violated, and with 2 on any other error.

  --seed <n>        the first seed (default 1); alone, replays only that seed
  --seed commit     derive the first seed from the hash of the current commit
  --seeds <n>       number of seeds
  --operations <n>  stop after this many lock operations, and fail if another
                    limit ends the run earlier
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
    workers: { type: 'string' },
    lines: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

if (values.help) process.stdout.write(usage);
else process.exitCode = await main();

async function main(): Promise<number> {
  const isUnbounded = values.operations !== undefined || values.minutes !== undefined;
  const first = values.seed === 'commit' ? seedOfCommit() : numberOf('seed', 1);
  const operations = numberOf('operations', Infinity);
  const options = {
    first,
    seeds: numberOf('seeds', isUnbounded ? Infinity : 1),
    operations,
    minutes: numberOf('minutes', Infinity),
    scenario: values.scenario,
    workers: numberOf('workers', 1),
  };
  const lines = numberOf('lines', values.seeds === undefined ? 200 : 40);
  process.stdout.write(`${'commit'.padEnd(32)} ${commit()}\n`);
  process.stdout.write(`${'first seed'.padEnd(32)} ${String(first)}\n`);
  const { tally, failure, seconds } = await campaign(options);
  process.stdout.write(`${render(tally, seconds)}\n`);
  if (failure) {
    process.stdout.write(`\n${renderFailure(failure, lines)}\n`);
    return failure.invariant === undefined ? 2 : 1;
  }
  if (values.operations !== undefined && tally.operations < operations) {
    fail(
      `only ${String(tally.operations)} of ${String(operations)} lock operations ran: ` +
        'raise --minutes or --seeds',
    );
  }
  return 0;
}

function numberOf(flag: Exclude<keyof typeof values, 'help'>, fallback: number): number {
  const text = values[flag];
  if (text === undefined) return fallback;
  const value = Number(text);
  const isValid =
    flag === 'minutes' ? value > 0 : Number.isInteger(value) && value >= (flag === 'seed' ? 0 : 1);
  return isValid ? value : fail(`--${flag} must be a positive number, not "${text}"`);
}

/** Returns 28 bits of the commit's hash, so that each commit explores other seeds, and a second run the same ones. */
function seedOfCommit(): number {
  const digits = /^[0-9a-f]{7}/.exec(currentCommit())?.[0];
  if (digits === undefined) fail('--seed commit needs a git clone: give a number instead');
  return Number.parseInt(digits, 16);
}

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}
