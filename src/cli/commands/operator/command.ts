import type { Command } from 'commander';
import { invalid } from '../../../util/errors.ts';
import {
  addKubeconfigOptions,
  namespaceOf,
  repeated,
} from '../../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { portOf } from '../../../cli-runtime/port-of.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';

interface OperatorFlags {
  readonly namespace?: readonly string[];
  readonly electionNamespace?: string;
  readonly leaderLabel?: true;
  readonly podLocks?: true;
  readonly jobLocks?: true;
  readonly holderPattern?: readonly string[];
  readonly port: string;
  readonly stuckAfter: string;
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly verbose?: true;
}

const MANUAL = `
Runs until INT or TERM. One of several replicas leads, by an election named
leasehold-operator. The others watch, too, so that one of them continues at once
when the leader ends.

What it does (details: docs/operations/recovery.md)
  reclaims   When the kubelet reports that a container has ended, the operator
             revokes the session of its process and grants its locks to the next
             waiters, without waiting for the ttl.
  releases   It does the same for leaders, unless the Lease or its namespace has
             the label leasehold.dev/reclaim=disabled. Elections of other
             libraries (client-go, ...) need leasehold.dev/reclaim=enabled.
  labels     With --leader-label, the Pod of a leader, and no other Pod, has the
             label leasehold.dev/leader=<election>, so that a Service can select
             it, if the Lease has the label leasehold.dev/leader-label=enabled.
  Pod locks  With --pod-locks, a Pod with the label leasehold.dev/lock=<name>
             and the scheduling gate leasehold.dev/lock starts only when it
             holds that lock (docs/guides/pod-locks.md).
  cleans up  Every five minutes it removes what dead processes have left.
  reports    It writes Events on Leases and Pods, logs (JSON lines on stdout),
             and serves /metrics, /healthz and /readyz.

If a permission is missing, the operator prints the RBAC rule to add at startup.

Examples
  leasehold operator --pod-locks
  leasehold operator -n billing -n shop --election-namespace leasehold
  leasehold operator --port 0 --verbose

`;

const EXIT_CODES = plainExitCodesHelp([
  ['71', 'the port cannot be opened'],
  ['128+n', 'a second signal (number n) forced an immediate exit'],
]);

export function addOperatorCommand(program: Command): void {
  const command = program
    .command('operator')
    .summary('reclaim locks of terminated containers')
    .description('Reclaims locks 3 s after the container of their holder has terminated.')
    .usage('[options]')
    .option(
      '-n, --namespace <name>',
      'namespace to watch; may be repeated (default: all)',
      (value, before: readonly string[] | undefined) => repeated(namespaceOf(value), before),
    )
    .option(
      '--election-namespace <name>',
      'namespace of the leader election among operator replicas (default: that of the Pod or the context)',
    )
    .option('--leader-label', 'label the Pods of leaders, so that Services can select them')
    .option('--pod-locks', 'take locks for Pods that have the label leasehold.dev/lock')
    .option(
      '--job-locks',
      'let a Job hold a Pod lock across its Pods, and limit its wait; needs --pod-locks',
    )
    .option(
      '--holder-pattern <regexp>',
      'regular expression that extracts the Pod name from the holderIdentity of a Lease, for libraries that the operator does not know: (?<pod>...) matches the name, and (?<unique>...) a part that each process generates; may be repeated',
      repeated,
    )
    .option(
      '--port <number>',
      'port of /metrics, /healthz and /readyz; 0 for any free port',
      '8080',
    )
    .option(
      '--stuck-after <number>',
      'report a lock as stuck if its waiters make no progress for this many TTLs; 0 disables the report',
      '20',
    );
  addKubeconfigOptions(command)
    .option('--verbose', 'log details')
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (flags: OperatorFlags) => {
      process.exitCode = await operate(flags);
    });
}

async function operate(flags: OperatorFlags): Promise<number> {
  const signals = new SignalHandling();
  const port = portOf('--port', flags.port || '0');
  const stuckAfter = stuckAfterOf(flags.stuckAfter);
  if (flags.jobLocks && !flags.podLocks)
    throw invalid('--job-locks needs Pod locks: add --pod-locks');
  const [{ openCluster }, { runOperator }, { holderPatterns }, { checkNamespace }, { pino }] =
    await Promise.all([
      import('../../../kube/cluster.ts'),
      import('../../../operator/run-operator.ts'),
      import('../../../operator/proofs/holder-identity.ts'),
      import('../../../protocol/lease-name.ts'),
      import('pino'),
    ]);
  const { namespace: namespaces, electionNamespace, kubeconfig, context } = flags;
  for (const namespace of namespaces ?? []) checkNamespace(namespace);
  const patterns = holderPatterns(flags.holderPattern);
  const cluster = await openCluster(
    { namespace: electionNamespace, kubeconfig, context },
    { kubeconfig: 'ignore' },
  );
  const level = flags.verbose ? 'debug' : 'info';
  const logger = pino(
    { name: 'leasehold-operator', level },
    pino.destination({ fd: 1, sync: true }),
  );
  const { leaderLabel, podLocks, jobLocks } = flags;
  const options = {
    namespaces,
    patterns,
    leaderLabel,
    podLocks,
    jobLocks,
    port,
    stuckAfter,
    logger,
  };
  await runOperator(cluster, options, signals.waiting);
  return 0;
}

function stuckAfterOf(text: string): number {
  const ttls = Number(text);
  if (text.trim() !== '' && ttls >= 0 && Number.isFinite(ttls)) return ttls;
  throw invalid(`--stuck-after must be a number of ttls, or 0, not ${text}`);
}
