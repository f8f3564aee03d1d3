import type { Command } from 'commander';
import { systemClock } from '../../../kube/system-clock.ts';
import { invalid } from '../../../util/errors.ts';
import type { LeaseholdEvent } from '../../../util/events.ts';
import {
  addConnectionOptions,
  open,
  warningPrinter,
  type ConnectionFlags,
} from '../../../cli-runtime/connection-options.ts';
import { parseAddress } from '../../../lock-server/server/address.ts';
import { MAX_CONNECTIONS, MemoryBudget } from '../../../lock-server/server/memory-budget.ts';
import type { LockServerHost } from '../../../lock-server/server/partition-host.ts';
import { membersOf } from '../../../lock-server/server/service-names.ts';
import type { Endpoint } from '../../../lock-server/server/network.ts';
import { SUPERVISED_SERVER, becomeSupervisor } from '../../../supervisor/become-supervisor.ts';
import { exitCodeOfSignal, plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { memoryLimitOf } from './memory-limit.ts';
import { portOf } from '../../../cli-runtime/port-of.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../../cli-runtime/stderr.ts';

interface ServerFlags extends ConnectionFlags {
  readonly port: string;
  readonly advertise?: string;
  readonly ttl: string;
  readonly httpPort: string;
  readonly memoryLimit?: string;
}

const MANUAL = `
Keeps locks in its memory, for applications that take thousands of them a
second. They connect by the name of the server:

  await leasehold.server('orders').lock('order-17').run(work);

Run two or more servers with the same name in one namespace. Each one owns some
partitions of the locks. If a server stops, the others take over, and no
application loses a lock. A crashed server restarts automatically. There are no
certificates to install: a server generates its own, and publishes the
fingerprint in a Lease. Any client that may use the Leases of the namespace may
use the server.

Runs until INT or TERM. Then it hands its locks over to the other servers.
A server outside of the cluster exits if it cannot reach the servers in Pods: it
assumes that Pods cannot reach it either. --advertise disables that check.

Examples
  leasehold server orders
  leasehold server orders --port 7118 --http-port 8080
  leasehold ls --server orders

`;

const EXIT_CODES = plainExitCodesHelp([
  ['71', 'a port cannot be opened'],
  ['128+n', 'a second signal n forced an immediate exit'],
]);

export function addServerCommand(program: Command): void {
  const command = program
    .command('server')
    .summary('run an in-memory lock server, for thousands of locks per second')
    .description('Runs a lock server: much faster than Leases, and as safe.')
    .usage('NAME [options]')
    .argument('<name>', 'the server name that applications pass to leasehold.server()')
    .option('--port <number>', 'port for applications; 0 for any free port', '7118')
    .option(
      '--advertise <address>',
      'address that applications connect to, with a port if it differs from --port (default: POD_IP, or the address of this machine)',
    )
    .option(
      '--ttl <duration>',
      'how long the other servers wait for a server that stops renewing, in whole seconds',
      '15s',
    )
    .option(
      '--http-port <number>',
      'port of /metrics, /healthz and /readyz; 0 for any free port',
      '8080',
    )
    .option(
      '--memory-limit <amount>',
      'memory limit, such as 512Mi; connections and locks that exceed it are rejected (default: the limit of the container)',
    );
  addConnectionOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (name: string, flags: ServerFlags) => {
      const isSupervised = SUPERVISED_SERVER in process.env;
      if (!isSupervised) {
        const words = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
        becomeSupervisor(words, { [SUPERVISED_SERVER]: 'true' });
      }
      const signals = handleSignals(isSupervised);
      process.exitCode = await runServer(name, flags, signals);
    });
}

/**
 * Sets up signal handling for the lock server. If the server has a supervisor process and that supervisor exits, the
 * server shuts down gracefully. While the supervisor is alive, only the supervisor reacts to a second signal.
 */
function handleSignals(isSupervised: boolean): SignalHandling {
  const signals = new SignalHandling((signal) => {
    if (!isSupervised || !process.connected) process.exit(exitCodeOfSignal(signal));
  });
  if (!isSupervised) return signals;
  // Child processes must not inherit this variable.
  Reflect.deleteProperty(process.env, SUPERVISED_SERVER);
  const end = (): void => void process.kill(process.pid, 'SIGTERM');
  if (process.connected) process.once('disconnect', end);
  else end();
  return signals;
}

async function runServer(
  name: string,
  flags: ServerFlags,
  signals: SignalHandling,
): Promise<number> {
  const port = portOf('--port', flags.port);
  const httpPort = portOf('--http-port', flags.httpPort);
  const advertise = advertised(flags.advertise, process.env.POD_IP);
  const memory = new MemoryBudget(memoryLimitOf(flags.memoryLimit));
  const [{ serve }, { tlsNetwork }, { ServerMetrics }, { serveProbes }] = await Promise.all([
    import('../../../lock-server/server/serve.ts'),
    import('../../../lock-server/server/tls-network.ts'),
    import('./metrics.ts'),
    import('../../../cli-runtime/metrics/probe-server.ts'),
  ]);
  const metrics = new ServerMetrics(name);
  const warn = warningPrinter();
  const onEvent = (event: LeaseholdEvent): void => {
    metrics.observe(event);
    if (!flags.verbose) warn(event);
  };
  const leasehold = await open(
    flags,
    // Clients ignore the late messages of a partition's previous owner.
    { ttl: flags.ttl, crashDelay: 0, onEvent },
    { kubeconfigInPod: 'ignore', isSupervised: true, onRenewal: metrics.onRenewal },
  );
  const probes = await serveProbes(metrics, httpPort);
  try {
    if (advertise?.port === probes.port) {
      // The advertised port is the metrics port, which is probably a mistake. Warn instead of failing, because a load
      // balancer may forward that port to the correct port.
      printMessage(
        `--advertise names port ${probes.port}, which is the metrics port here: make sure that the advertised address forwards to --port`,
      );
    }
    const network = tlsNetwork({ port, advertise, maxSockets: memory.maxSockets });
    const capacity =
      memory.maxConnections < MAX_CONNECTIONS
        ? `; its memory limit allows ${memory.maxConnections} connections`
        : '';
    const onReady = (host: LockServerHost, { address }: Endpoint): void => {
      metrics.host = host;
      printMessage(`serves ${name} at ${address}${capacity}; metrics at port ${probes.port}`);
    };
    const serveUntil = (signal: AbortSignal): Promise<void> =>
      serve(leasehold, name, { signal, network, memory, onReady });
    if (advertise ?? process.env.KUBERNETES_SERVICE_HOST) await serveUntil(signals.waiting);
    else {
      const { serveIfReachable } = await import('./reachability.ts');
      const group = leasehold.group(membersOf(name));
      const deps = {
        name,
        namespace: leasehold.namespace,
        clock: systemClock(),
        network,
        servers: async (signal: AbortSignal) => (await group.status({ signal })).holders,
      };
      await serveIfReachable(deps, signals.waiting, serveUntil);
    }
  } finally {
    await leasehold.close();
    await probes.stop();
  }
  return 0;
}

/** The address that the server advertises to applications. Undefined if neither `--advertise` nor `POD_IP` is set. */
function advertised(flag: string | undefined, podIp = ''): ReturnType<typeof parseAddress> {
  const [text, from] = flag === undefined ? [podIp, 'POD_IP'] : [flag, '--advertise'];
  if (flag === undefined && podIp === '') return undefined;
  const address = parseAddress(text);
  if (address && !/^[0:.]+$/.test(address.host)) return address;
  throw invalid(
    `${from} is '${text}': give an address that applications can reach, such as 10.0.0.7, fd00::7 or orders-0.example.com, with a port only if they use another one than --port, such as 10.0.0.7:30718 or [fd00::7]:30718`,
  );
}
