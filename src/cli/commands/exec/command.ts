import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { InvalidArgumentError, Option, type Command } from 'commander';
import { rejectOnAbort } from '../../../util/abort.ts';
import { milliseconds, ttlSeconds } from '../../../util/duration.ts';
import { isLeaseholdError } from '../../../util/errors.ts';
import { crashDelayFor } from '../../../protocol/crash-delay.ts';
import { lockDelaySeconds } from '../../../protocol/lock-delay.ts';
import { formatMetadata } from '../../../protocol/metadata.ts';
import { MARGIN } from '../../../protocol/validity.ts';
import type { Held, Leasehold, Metadata } from '../../../index.ts';
import {
  addConnectionOptions,
  open,
  type ConnectionFlags,
} from '../../../cli-runtime/connection-options.ts';
import { exit } from '../../../cli-runtime/exit.ts';
import { EXIT, exitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { CommandGuard, checkCanStopCommands } from '../../../supervisor/watchdog/command-guard.ts';
import { Holdings } from '../../../supervisor/watchdog/holdings.ts';
import { checkNotNested, enclosingVariables } from '../../../supervisor/enclosing.ts';
import { exitCodeOfError, reasonOf } from '../../../cli-runtime/exit-code-of.ts';
import { permitsFailure } from '../../../cli-runtime/permits-mismatch.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../../cli-runtime/stderr.ts';
import { checkVisibleName } from '../../../cli-runtime/visible-names.ts';
import {
  chosenCrashDelay,
  crashDelayOption,
  type CrashDelayFlags,
} from '../../crash-delay-option.ts';
import { addSignalOptions, signalPolicyOf, type SignalFlags } from '../../signal-options.ts';
import { PERMITS_EXIT_CODE, permitsOf } from '../../../cli-runtime/permits-option.ts';
import { WaitMessages } from './wait-messages.ts';

interface ExecFlags extends ConnectionFlags, CrashDelayFlags, SignalFlags {
  readonly timeout?: string;
  readonly try?: true;
  readonly permits?: number;
  readonly lockDelay?: string;
  readonly metadata?: Metadata;
  readonly ttl: string;
}

/**
 * How long to wait for `close()` after the lock was lost. A short wait is enough, because this process has no lock left
 * to release.
 */
const CLOSE_AFTER_LOSS_MS = 2_000;

const MANUAL = `
Waits until the lock is free, runs the command, and releases the lock when the
command has ended. Waiting processes get the lock in the order in which they
came (exceptions: docs/guides/locks.md#order).
A name can be any text of up to 1,024 characters, without a line break, a
zero-width space, or white space at either end.
If the variable CI is neither empty nor 'false', it says for whom it waits.
Behind a holder that seems dead, it always says how long the wait will take, and
how to free the lock.

The command gets LEASEHOLD_LOCK and LEASEHOLD_FENCE in its environment.
LEASEHOLD_FENCE is the fencing token, which grows with every holder: systems
that the command writes to should reject lower tokens. The lock's metadata has
the name of the program, but not its arguments.

Put -- before the command, so that its flags are not taken for leasehold's.

When leasehold gets a signal
  it forwards the signal to the command's process group, and keeps the lock
  until the command has ended. SIGTERM goes to the command first, and to its
  group when it has exited, so Terraform can stop its own providers. The group
  of a shell gets it at once. On Linux, leasehold keeps the lock for the
  processes that handle that SIGTERM, and kills them after --cleanup-timeout.
  A second signal ends this wait. For a wrapper that handles SIGTERM without
  passing it on, use '--forward-to group'.

When the lock is lost
  The lock is lost if renewals fail for 80% of the TTL, or if somebody deletes
  the Lease. The command then gets SIGTERM. SIGKILL follows after another 10%
  of the TTL, before anybody else can hold the lock. A watchdog process sends
  these signals, even if leasehold itself is killed, stopped or stalled.
  They reach its daemons too, but no process of another user (sudo).
  docs/guides/exec.md#limits lists all such limits. On Windows the
  watchdog cannot work, so leasehold exec refuses to start: use WSL.
  With the default TTL, the command outlasts an outage of about 3 minutes.

Behind a dead holder
  If --timeout passes, the command does not run. leasehold stays for up to the
  holder's TTL and lock-delay to free the lock, unless a signal ends that wait.
  For about two TTLs after the death, --try exits with 75. A later --try waits
  for the holder's TTL, by default 5 minutes, and takes the lock.

When the command ends
  the processes that it has left running get a second to end, then SIGTERM, then
  SIGKILL. Only then is the lock released. Use 'setsid' for a daemon that
  continues without the lock.

When the command crashes
  by SIGKILL, SIGABRT, SIGSEGV or the like, or leasehold has to kill one of its
  processes, leasehold keeps the lock for --crash-delay and --lock-delay,
  because its last requests may still run. After death by SIGTERM, or the exit
  code 143, only --crash-delay applies.

When leasehold is killed
  the watchdog ends the command. On Linux, it then frees the lock as after a
  crash.

In a terminal
  the command controls the terminal, including Ctrl-C and Ctrl-Z, if stdin and
  stdout are a terminal and /bin/sh supports job control. A suspended leasehold
  does not renew, so the command is killed before the TTL ends.
  The command gets no terminal if more than four of the descriptors 3 to 9 are
  open, or with neither /proc nor a working ps. If leasehold gets SIGSTOP, the
  command's exit can end your shell. After SIGKILL, that happens only if the
  command exits before the watchdog has reacted.

Examples
  leasehold exec migrations -- npm run migrate
  leasehold exec --try nightly-report -n jobs -- ./report.sh  # or skip
  leasehold exec --metadata change=CHG-4711 db -- ./migrate
  leasehold exec web --timeout 30m -- sh -c './deploy && ./test'
  leasehold exec infra -- terraform apply
  leasehold exec load-tests --permits 3 -- ./load-test   # three at a time
  kubectl leasehold exec maintenance -- bash             # an interactive shell

`;

const EXIT_CODES = exitCodesHelp([
  [PERMITS_EXIT_CODE[0], `an enclosing exec holds the lock, ${PERMITS_EXIT_CODE[1]}`],
  ['75', '--try: somebody else holds the lock'],
  ['76', '--timeout: the lock was not granted in time'],
  ['79', 'the lock was lost, so the command was ended'],
]);

export function addExecCommand(program: Command): void {
  const command = program
    .command('exec')
    .summary('run a command while holding a lock')
    .description('Runs a command while holding a lock: one at a time per lock and namespace.')
    .usage('NAME [options] -- COMMAND [ARGUMENT...]')
    .argument('<name>', 'the lock')
    .argument('<command...>', 'the command to run, and its arguments')
    .option('--timeout <duration>', 'give up after this time, such as 500ms, 30s, 5m, 2h')
    .addOption(
      new Option('--try', 'do not wait while somebody holds the lock').conflicts('timeout'),
    )
    .option(
      '--permits <n>',
      'let up to n commands run at a time, as a semaphore; fails if a holder has a higher limit',
      permitsOf,
    )
    .option(
      '--ttl <duration>',
      'how long the lock stays taken if its holder dies: 2s to 3600s',
      '5m',
    )
    .addOption(crashDelayOption())
    .option(
      '--lock-delay <duration>',
      'extra time that the lock stays taken if its holder dies or its command crashes, for slow requests: 1s to 3600s',
    )
    .option(
      '--metadata <key=value>',
      "metadata of the holder, shown by 'leasehold describe'; may be repeated",
      withPair,
    );
  addConnectionOptions(addSignalOptions(command))
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (name: string, words: string[], flags: ExecFlags) => {
      process.exitCode = await execute(name, words, flags);
    });
}

function withPair(text: string, before: Metadata = {}): Metadata {
  const [key = ''] = text.split('=', 1);
  if (key === '' || key === text) throw new InvalidArgumentError('Use the form key=value.');
  return { ...before, [key]: text.slice(key.length + 1) };
}

async function execute(
  name: string,
  command: readonly string[],
  flags: ExecFlags,
): Promise<number> {
  checkCanStopCommands();
  checkVisibleName(name);
  const ttlMs = ttlSeconds(flags.ttl, '--ttl') * 1_000;
  const timeoutMs =
    flags.timeout === undefined ? Infinity : milliseconds(flags.timeout, '--timeout');
  formatMetadata(flags.metadata);
  const lockDelayMs = (lockDelaySeconds(flags.lockDelay, '--lock-delay') ?? 0) * 1_000;
  const crashDelayMs = crashDelayFor(ttlMs, chosenCrashDelay(flags));
  const messages = new WaitMessages(name, flags);
  const policy = signalPolicyOf(flags);
  const signals = new SignalHandling();
  if (policy.ignoresHangup) signals.ignoreHangup();
  const holdings = new Holdings();
  const guard = new CommandGuard(ttlMs * MARGIN, policy, holdings);
  try {
    const options = { ttl: flags.ttl, crashDelay: flags.crashDelay, ...messages.connectOptions };
    const opening = open(flags, options, { announcerFor: holdings.announcerFor });
    const leasehold = await rejectOnAbort(opening, signals.waiting);
    signals.waiting.addEventListener('abort', () => leasehold.shutdown.skipRecovery());
    try {
      if (name.includes('.server.')) {
        const { rejectInternalLockIn } = await import('../../../admin/locks/reject-partition.ts');
        await rejectInternalLockIn(flags, name);
      }
      if (!flags.try && timeoutMs > 0)
        await rejectOnAbort(
          checkNotNested({ command: 'exec', name }, holdings, flags.permits),
          signals.waiting,
        );
      const metadata = withProgram(command, flags.metadata);
      const acquiring = acquire(leasehold, name, { ...flags, metadata }, signals.waiting);
      const held = await messages.during(leasehold, acquiring);
      if (held)
        return await runHolding(held, command, {
          guard,
          signals,
          holdings,
          crashDelayMs,
          lockDelayMs,
        });
      messages.printTaken(leasehold);
      return EXIT.taken;
    } catch (error) {
      // Report a timeout at once. `close()` may now wait for a dead holder, and a signal only ends that wait.
      if (isLeaseholdError(error, 'TIMEOUT')) return exitCodeOfError(error);
      if (isLeaseholdError(error, 'PERMITS_DISAGREE'))
        throw permitsFailure(error, name, flags.permits, leasehold);
      throw error;
    } finally {
      await leasehold.close();
    }
  } finally {
    guard.dismiss();
  }
}

/**
 * Adds the child command's program name to the lock's metadata. Omits the arguments, because they may contain secrets.
 */
function withProgram([program = '']: readonly string[], given: Metadata = {}): Metadata {
  // The first word may contain a secret too, if it is `PGPASSWORD=x` or a whole command line in quotes.
  if (/[\s=]/.test(program)) return given;
  const metadata = { ...given, command: given.command ?? basename(program) };
  try {
    formatMetadata(metadata);
    return metadata;
  } catch {
    // Omit the program name, because the metadata would otherwise exceed its size limit.
    return given;
  }
}

function acquire(
  leasehold: Leasehold,
  name: string,
  flags: ExecFlags,
  signal: AbortSignal,
): Promise<Held | undefined> {
  const { timeout, metadata, lockDelay, permits } = flags;
  const settings = lockDelay === undefined ? {} : { lockDelay };
  const lock =
    permits === undefined
      ? leasehold.lock(name, settings)
      : leasehold.semaphoreOfCommand(name, { ...settings, permits });
  const options = { signal, ...(metadata ? { metadata } : {}) };
  if (flags.try) return lock.tryAcquire(options);
  return lock.acquire({ ...options, ...(timeout === undefined ? {} : { timeout }) });
}

interface RunContext {
  readonly guard: CommandGuard;
  readonly signals: SignalHandling;
  readonly holdings: Holdings;
  readonly crashDelayMs: number;
  readonly lockDelayMs: number;
}

async function runHolding(
  held: Held,
  command: readonly string[],
  { guard, signals, holdings, crashDelayMs, lockDelayMs }: RunContext,
): Promise<number> {
  const variables = {
    LEASEHOLD_LOCK: held.name,
    LEASEHOLD_FENCE: String(held.fence),
    ...enclosingVariables({ command: 'exec', name: held.name }, holdings),
  };
  held.releaseRequested.addEventListener('abort', () => {
    printMessage(`${reasonOf(held.releaseRequested)}; the command keeps running`);
  });
  const { code, interruption } = await guard.run(command, variables, held, signals);
  const delayMs = crashDelayMs + (interruption === 'killed' ? lockDelayMs : 0);
  if (interruption && held.valid && delayMs > 0) {
    printMessage(
      `the command was ${interruption}: waiting ${delayMs / 1_000} s for its requests in flight`,
    );
    await delay(delayMs);
  }
  if (code === undefined) {
    guard.dismiss();
    // Exit soon even if `close()` hangs on an unresponsive API server. The session expires anyway once this process has
    // exited.
    setTimeout(() => exit(EXIT.lost), CLOSE_AFTER_LOSS_MS).unref();
    return EXIT.lost;
  }
  await held.release();
  return code;
}
