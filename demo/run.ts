import { parseArgs } from 'node:util';
import { textOf } from '../src/util/errors.ts';
import type { Options } from './demo.ts';

const USAGE = 64;

const HELP = `Usage: npm run demo -- [--seconds <n>] [--seed <n>]

Five processes take turns on a lock and elect a leader, on an embedded
Kubernetes API server: no cluster is needed, and nothing is left behind. They
also lock orders through two lock servers. From time to time, one of them is
killed or frozen. A terminal shows a live view; a pipe gets one line per event.
Windows cannot freeze a process, so there the demo only kills.

Meanwhile, Pods take turns on another lock, by the label leasehold.dev/lock. The
operator is the real one. The kubelet is simulated, so no container runs.

  --seconds <n>  duration, from 1 to 3600. By default the demo runs for 60
                 seconds, or until Ctrl-C if you open its page
  --seed <n>     selects the faults and their targets; random by default. It
                 does not reproduce the timing of real processes
  --help         print this help

Open the printed URL in a browser to kill and freeze workers yourself. From
another terminal, you can watch the Leases or delete Pods with kubectl. Holders
may overlap if you delete or edit a Lease, or remove a scheduling gate by hand.

The TTL is 3 s instead of the default of 15 s, to show more in a minute.
Recovery from a crash takes about one TTL.

Exit code: 0 when the time is up or on INT, TERM or HUP; 1 if holders overlapped
or the demo itself failed; 64 on wrong usage.
`;

class UsageError extends Error {}

/**
 * Parses the command line.
 *
 * @returns undefined for `--help`
 * @throws UsageError
 */
function parseOptions(args: readonly string[]): Options | undefined {
  const { seconds, seed, help } = parsed(args);
  if (help) return undefined;
  return {
    seconds: wholeNumber('--seconds', seconds, 1, 3_600) ?? 60,
    staysOpenForPage: seconds === undefined,
    seed: wholeNumber('--seed', seed, 0, 0xffff_ffff) ?? Math.floor(Math.random() * 1e6),
  };
}

function parsed(args: readonly string[]) {
  const number = { type: 'string' } as const;
  const help = { type: 'boolean', short: 'h' } as const;
  try {
    return parseArgs({ args: [...args], options: { seconds: number, seed: number, help } }).values;
  } catch (error) {
    throw new UsageError(textOf(error));
  }
}

function wholeNumber(
  option: string,
  text: string | undefined,
  min: number,
  max: number,
): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new UsageError(`${option} must be a whole number from ${min} to ${max}, not ${text}`);
}

async function main(): Promise<number> {
  let options: Options | undefined;
  try {
    options = parseOptions(process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${error.message}\nSee 'npm run demo -- --help'.\n`);
    return USAGE;
  }
  if (!options) {
    process.stdout.write(HELP);
    return 0;
  }
  // Install the signal handlers before the slow imports.
  const signal = shutdownSignal();
  const { play } = await import('./play.ts');
  return play(options, signal);
}

/**
 * Returns a signal that aborts on SIGINT, SIGTERM or SIGHUP, or when stdout is closed. A second SIGINT does not force
 * an exit, because `npm` forwards SIGINT, so one Ctrl-C arrives twice. The shutdown is fast anyway.
 */
function shutdownSignal(): AbortSignal {
  const ending = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => ending.abort());
  }
  process.stdout.on('error', () => ending.abort());
  return ending.signal;
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${textOf(error)}\n`);
  process.exitCode = 1;
}
