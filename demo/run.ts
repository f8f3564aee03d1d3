import { parseArgs } from 'node:util';
import { textOf } from '../src/util/errors.ts';
import type { Options } from './demo.ts';

const USAGE = 64;

const HELP = `Usage: npm run demo -- [--seconds <n>] [--seed <n>]

Five processes take turns on a lock and elect a leader, on a Kubernetes API server that
runs in the demo itself: no cluster is needed, and nothing is left behind. They also lock
orders through two lock servers. Now and then one of them is killed or frozen. In a
terminal it is a live view, and otherwise a line for each event.

  --seconds <n>  how long, from 1 to 3600. Without it the demo takes 60 seconds, or runs
                 until Ctrl-C if you open its page
  --seed <n>     which workers are struck, and how; a random one unless told. The seed
                 does not repeat the timing of real processes
  --help         print this

In the browser, at the address that it prints, you kill and freeze workers yourself. From
another terminal you may look on, or delete their Pods with kubectl. To delete or edit
Leases by hand is to steal: holders may overlap then.

The ttl is 3 s instead of leasehold's default of 15 s, so that a minute shows much: it is
about what a crash costs.

Exit code: 0 when it ended in time or by INT, TERM or HUP; 1 when holders have overlapped
or the demo itself failed; 64 on wrong usage.
`;

class UsageError extends Error {}

/**
 * @returns undefined when help is asked for
 * @throws UsageError
 */
function parseOptions(words: readonly string[]): Options | undefined {
  const { seconds, seed, help } = parsed(words);
  if (help) return undefined;
  return {
    seconds: wholeNumber('--seconds', seconds, 1, 3_600) ?? 60,
    isPatient: seconds === undefined,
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
  least: number,
  most: number,
): number | undefined {
  if (text === undefined) return undefined;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= least && value <= most) return value;
  throw new UsageError(
    `${option} must be a whole number from ${String(least)} to ${String(most)}, not ${text}`,
  );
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
  // From the first moment on; what takes time to load comes after.
  const signal = untilAskedToEnd();
  const { play } = await import('./play.ts');
  return play(options, signal);
}

/**
 * Aborts when a signal asks to end, or when nobody reads any more. A second signal does nothing: `npm`
 * passes on the Ctrl-C that the terminal has sent to all, and ending takes a moment only.
 */
function untilAskedToEnd(): AbortSignal {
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
