import { Option, type Command } from 'commander';
import { rejectOnAbort } from '../../../util/abort.ts';
import { milliseconds, ttlSeconds } from '../../../util/duration.ts';
import { isLeaseholdError, invalid } from '../../../util/errors.ts';
import type { ConnectOptions } from '../../../client/options.ts';
import type { Leasehold } from '../../../index.ts';
import type { Term } from '../../../primitives/election/term.ts';
import {
  addConnectionOptions,
  open,
  type ConnectionFlags,
} from '../../../cli-runtime/connection-options.ts';
import { exitCodeOfSignal, exitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { CommandGuard, checkCanStopCommands } from '../../../supervisor/watchdog/command-guard.ts';
import { Holdings } from '../../../supervisor/watchdog/holdings.ts';
import { checkNotNested, enclosingVariables } from '../../../supervisor/enclosing.ts';
import type { ElectionTimes, LeaderServer } from '../../../sidecar/leader-server.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../../cli-runtime/stderr.ts';
import { checkVisibleName } from '../../../cli-runtime/visible-names.ts';
import {
  chosenCrashDelay,
  crashDelayOption,
  type CrashDelayFlags,
} from '../../crash-delay-option.ts';
import { addSignalOptions, signalPolicyOf, type SignalFlags } from '../../signal-options.ts';

interface ElectFlags extends ConnectionFlags, CrashDelayFlags, SignalFlags {
  readonly ttl?: string;
  readonly leaseDuration: string;
  readonly renewDeadline: string;
  readonly retryPeriod: string;
  readonly identity?: string;
  readonly leaderLabel?: true;
  readonly priority?: string;
  readonly value?: string;
  readonly http?: string;
}

/**
 * The minimum safety margin for clock drift, as a fraction of the lease duration. With `--http`, the command warns if
 * the configured durations leave a smaller margin.
 */
const MIN_CLOCK_MARGIN = 0.05;

const MANUAL = `
Becomes a candidate, runs the command while leading, and resigns when the
command ends by itself. If leadership is lost, leasehold stops the command, and
starts it again the next time that this candidate becomes the leader.

The election is a plain Lease as client-go writes it, so candidates in Go, Java,
Python and .NET can take part. Give all of them the same durations.

The command gets LEASEHOLD_ELECTION, LEASEHOLD_IDENTITY and LEASEHOLD_FENCE in
its environment. LEASEHOLD_FENCE is the fencing token, which grows with every
term: systems that the command writes to should reject lower tokens.

When the leader is asked to resign
  by 'leasehold resign' or by a candidate with a higher --priority, the command
  gets SIGTERM and as much time as it needs: leasehold renews the term until the
  command has ended. Its child processes and daemons get this SIGTERM too, even
  with '--forward-to command'.

When the term is lost
  because no renewal succeeded for --renew-deadline, or because somebody took or
  deleted the Lease, the command gets SIGTERM. SIGKILL follows half-way between
  --renew-deadline and --lease-duration, before anybody else can lead. For the
  watchdog, signals, terminals, leftover processes and Windows, see
  'leasehold exec --help'.

When the command crashes
  by SIGKILL, SIGABRT, SIGSEGV or the like, or dies of SIGTERM, the next leader
  waits for --crash-delay, because the command's last requests may still run.

With --http
  programs in any language can query the leader, and the command is optional:
    GET /          {"name": "..."}: the Pod or host that leads; empty if nobody
                   does, or if that is not known yet
    GET /leader    200 if this process leads, otherwise 503
    GET /healthz   200
  Check /leader before each step that only the leader may do. A 200 response is
  valid for --lease-duration minus --renew-deadline (5 s by default, and with a
  longer --ttl) after the request was sent. No other candidate leads during that
  time, so a leader waits for it to pass before resigning.
  With a --ttl below 15 s, a response is valid for a third of the TTL. If the
  API server is down, a follower keeps reporting the last known leader, and the
  leader stops reporting itself: by default 7 s after its last renewal.
  Ask on a connection that stays open, because new ones can time out under load.
  With hostNetwork, see 'leasehold probe --help'.

Examples
  leasehold elect scheduler -- node scheduler.js
  leasehold elect scheduler --http :4040
  leasehold elect scheduler --identity "$POD_NAME" -n jobs -- ./scheduler
  leasehold elect warmer --lease-duration 5s --renew-deadline 3s -- ./warm --all

`;

const EXIT_CODES = exitCodesHelp([
  ['0', 'without a command: leasehold was stopped by a signal'],
  ['70', 'an enclosing elect leads, or an unexpected error'],
  ['71', 'the address of --http cannot be used'],
]);

export function addElectCommand(program: Command): void {
  const command = program
    .command('elect')
    .summary('run a command as the elected leader, or serve the leader status')
    .description('Runs a command while this candidate is the leader of an election.')
    .usage('NAME [options] [-- COMMAND [ARGUMENT...]]')
    .argument('<name>', 'the election')
    .argument('[command...]', 'the command to run, and its arguments')
    .addOption(
      new Option(
        '--ttl <duration>',
        'sets the next three durations; with a minute or more, a leader outlasts an outage of the API server of 70 % of it',
      ).conflicts(['leaseDuration', 'renewDeadline', 'retryPeriod']),
    )
    .option(
      '--lease-duration <duration>',
      'how long candidates wait for a leader that stops renewing, in whole seconds',
      '15s',
    )
    .option(
      '--renew-deadline <duration>',
      'how long a leader keeps leading while its renewals fail',
      '10s',
    )
    .option('--retry-period <duration>', 'how often a leader renews', '2s')
    .addOption(crashDelayOption())
    .option(
      '--identity <name>',
      "this candidate's name in the Lease (default: the Pod or host name, and a random suffix)",
    )
    .option(
      '--leader-label',
      "label the leader's Pod, so that a Service can select it; needs an operator with --leader-label",
    )
    .option('--priority <number>', 'ask leaders with a lower priority to resign (default: none)')
    .option('--value <text>', 'text to publish while this candidate leads, such as an address')
    .option(
      '--http <address>',
      'serve the leader status over HTTP, at an address such as :4040 or 127.0.0.1:4040',
    );
  addConnectionOptions(addSignalOptions(command))
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (name: string, words: string[], flags: ElectFlags) => {
      process.exitCode = await elect(name, words, flags);
    });
}

async function elect(name: string, command: readonly string[], flags: ElectFlags): Promise<number> {
  if (command.length > 0) checkCanStopCommands();
  checkVisibleName(name);
  const { ttl, leaseDuration, renewDeadline, retryPeriod } = flags;
  const { identity, leaderLabel = false, priority, value, http } = flags;
  const { electionTimes } = await import('../../../primitives/election/options.ts');
  const times =
    ttl === undefined
      ? {
          leaseDuration: ttlSeconds(leaseDuration, '--lease-duration') * 1_000,
          renewDeadline: milliseconds(renewDeadline, '--renew-deadline'),
          retryPeriod: milliseconds(retryPeriod, '--retry-period'),
        }
      : electionTimes({ ttl: ttlSeconds(ttl, '--ttl') * 1_000 });
  const marginMs = times.leaseDuration - times.renewDeadline;
  chosenCrashDelay(flags);
  const policy = signalPolicyOf(flags);
  const signals = new SignalHandling();
  if (policy.ignoresHangup) signals.ignoreHangup();
  try {
    if (command.length === 0 && http === undefined) {
      throw invalid(
        'nothing to run: give a command after --, or --http to serve the leader status',
      );
    }
    const scope = `election ${name} of namespace ${flags.namespace ?? '(not given)'}`;
    const server = http === undefined ? undefined : await startServer(http, times, scope);
    const holdings = new Holdings();
    const leasehold = await rejectOnAbort(openForElection(flags, holdings), signals.waiting);
    try {
      const election = leasehold.election(name, {
        ...(ttl === undefined ? { leaseDuration, renewDeadline, retryPeriod } : { ttl }),
        leaderLabel,
        ...(identity === undefined ? {} : { identity }),
        ...(priority === undefined ? {} : { priority: numberOf(priority) }),
      });
      void server?.follow(election);
      const options = { signal: signals.waiting, ...(value === undefined ? {} : { value }) };
      if (server && command.length === 0) {
        await election.run(server.lead, options);
        return 0;
      }
      await rejectOnAbort(checkNotNested({ command: 'elect', name }, holdings), signals.waiting);
      for (;;) {
        const acquire = (): Promise<Term> => election.acquireDespiteRejections(options);
        // Other programs may rely on a 200 of the server for longer than the crash delay.
        const guard = new CommandGuard(marginMs, policy, server ? undefined : holdings);
        const code = await runTerm(acquire, command, { guard, signals, holdings, server });
        if (code !== undefined) return code;
        if (signals.isTerminating) return exitCodeOfSignal('SIGTERM');
      }
    } finally {
      await leasehold.close();
    }
  } catch (error) {
    if (command.length === 0 && signals.received) return 0;
    throw error;
  }
}

/** Starts the HTTP server before connecting, so that probes succeed even while the API server is unreachable. */
async function startServer(
  http: string,
  times: ElectionTimes,
  scope: string,
): Promise<LeaderServer> {
  const [{ LeaderServer, clockMargin, httpAddress }, { PodGate }] = await Promise.all([
    import('../../../sidecar/leader-server.ts'),
    import('../../../sidecar/pod-gate.ts'),
  ]);
  const address = httpAddress(http);
  const server = new LeaderServer(times);
  const gate = new PodGate(process.env, scope);
  const port = await gate.reportingConflict(address, server.listen(address, gate));
  printMessage(`serving the leader status at port ${port}`);
  const margin = clockMargin(times);
  if (margin > 0 && margin < times.leaseDuration * MIN_CLOCK_MARGIN) {
    printMessage(
      `warning: these durations leave only ${margin} ms for clock drift, so two Pods may both be reported as the leader: set a longer --renew-deadline`,
    );
  }
  return server;
}

/** Parses an integer. Returns NaN for any other text, which the library then rejects as a priority. */
function numberOf(text: string): number {
  return /^[-+]?\d+$/.test(text) ? Number(text) : Number.NaN;
}

/**
 * Connects to the API server. A failed permission check is ignored: it tests the verbs for locks, and elections need
 * fewer verbs.
 */
async function openForElection(flags: ElectFlags, { announcerFor }: Holdings): Promise<Leasehold> {
  const { crashDelay } = flags;
  const purpose = { isForOthers: flags.http !== undefined, announcerFor };
  const connect = async (options: ConnectOptions): Promise<Leasehold> => {
    try {
      return await open(flags, { ...options, crashDelay }, purpose);
    } catch (error) {
      if (!isLeaseholdError(error, 'FORBIDDEN')) throw error;
      return open(flags, { checkPermissions: false, crashDelay }, purpose);
    }
  };
  if (flags.http === undefined) return connect({});
  const { connectSidecar } = await import('../../../sidecar/startup.ts');
  return connectSidecar(connect);
}

interface TermContext {
  readonly guard: CommandGuard;
  readonly signals: SignalHandling;
  readonly holdings: Holdings;
  readonly server: LeaderServer | undefined;
}

/** Waits for leadership and runs the command for one term. Returns the exit code, or undefined if the term was lost. */
async function runTerm(
  acquire: () => Promise<Term>,
  command: readonly string[],
  { guard, signals, holdings, server }: TermContext,
): Promise<number | undefined> {
  let term: Term | undefined;
  try {
    term = await acquire();
    const variables = {
      LEASEHOLD_ELECTION: term.name,
      LEASEHOLD_IDENTITY: term.identity,
      LEASEHOLD_FENCE: String(term.fence),
      ...enclosingVariables({ command: 'elect', name: term.name }, holdings),
    };
    const { code, interruption } = await guard.run(command, variables, term, signals);
    if (interruption) term.onInterrupted();
    return code;
  } finally {
    try {
      if (term) await server?.drain(term);
      await term?.resign();
    } finally {
      guard.dismiss();
    }
  }
}
