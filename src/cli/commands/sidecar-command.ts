import type { Command } from 'commander';
import { firstAbort, rejectOnAbort } from '../../util/abort.ts';
import { ttlSeconds } from '../../util/duration.ts';
import {
  addConnectionOptions,
  open,
  type ConnectionFlags,
} from '../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp } from '../../cli-runtime/exit-codes.ts';
import { sidecarPort } from '../../cli-runtime/port-of.ts';
import { SignalHandling } from '../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';

interface SidecarFlags extends ConnectionFlags {
  readonly port?: string;
  readonly ttl: string;
}

const MANUAL = `
Holds locks on behalf of programs in any language. Run it in their Pod or on
your machine. It serves an HTTP API on localhost only:

  id=$RANDOM$RANDOM                                      # a new id each time
  curl -X POST   "localhost:7117/locks/invoices?id=$id"  # waits for the lock
  curl -X PUT    "localhost:7117/locks/invoices/$id"     # renews it
  curl -X DELETE "localhost:7117/locks/invoices/$id"     # releases it

Each response states how long the lock is held. A program that does not renew
the lock in time loses it. Elections and scheduled jobs work the same way, at
/elections and /jobs. GET /openapi.json describes all requests.

Pods with hostNetwork share localhost: see 'leasehold probe --help'.

Runs until SIGINT or SIGTERM. It then acquires no new locks, and exits once all
locks are released or have expired: after the TTL at the latest, plus the
lockDelay of any lock that was not released.

Examples
  leasehold sidecar
  leasehold sidecar --port 4040 -n jobs
  leasehold sidecar --ttl 30s --verbose

`;

const EXIT_CODES = plainExitCodesHelp([
  ['71', 'the port cannot be opened'],
  ['128+n', 'ended at once by a second signal n'],
]);

export function addSidecarCommand(program: Command): void {
  const command = program
    .command('sidecar')
    .summary('hold locks for programs in other languages')
    .description('Holds locks for programs in any language, which ask for them over HTTP.')
    .usage('[options]')
    .option(
      '--port <number>',
      'port at localhost; 0 for any free port (default: LEASEHOLD_SIDECAR_PORT, or 7117)',
    )
    .option('--ttl <duration>', 'how long locks stay held if the sidecar dies: 2s to 3600s', '15s');
  addConnectionOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (flags: SidecarFlags) => {
      process.exitCode = await runSidecar(flags);
    });
}

/**
 * Keeps V8's heap small. A sidecar runs in every Pod and is mostly idle, so memory matters more than speed. Without this
 * flag, a busy sidecar uses twice the memory; `docs/decisions.md` has the measurement.
 */
function optimizeForSize(): void {
  process.getBuiltinModule('node:v8').setFlagsFromString('--optimize-for-size');
}

async function runSidecar(flags: SidecarFlags): Promise<number> {
  optimizeForSize();
  const port = sidecarPort(flags.port, process.env);
  ttlSeconds(flags.ttl, '--ttl');
  const signals = new SignalHandling();
  const [{ Sidecar }, { HttpServer }, { PodGate }] = await Promise.all([
    import('../../sidecar/sidecar.ts'),
    import('../../sidecar/http-server.ts'),
    import('../../sidecar/pod-gate.ts'),
  ]);
  const opening = open(flags, { ttl: flags.ttl }, { isForOthers: true });
  const leasehold = await rejectOnAbort(opening, signals.waiting);
  try {
    const sidecar = new Sidecar(leasehold);
    const gate = new PodGate(process.env, `namespace ${leasehold.namespace}`);
    const server = new HttpServer((...args) => sidecar.handle(...args), gate, leasehold.clock);
    const chosen = await gate.reportingConflict({ port }, server.listen(port));
    printMessage(`serves this machine at http://127.0.0.1:${String(chosen)}`);
    await firstAbort(signals.waiting);
    await sidecar.close();
    await leasehold.close();
    await server.close();
    return 0;
  } finally {
    await leasehold.close();
  }
}
