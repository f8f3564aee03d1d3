import type { Command } from 'commander';
import { addClusterOptions } from '../../../cli-runtime/connection-options.ts';
import type { DashboardFlags } from '../../../dashboard/server/run-dashboard.ts';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';

const MANUAL = `
Shows current problems and their fixes in the browser, with a live view of all
locks, elections, jobs and lock servers. Each has a page with its holders, its
waiters, and its history since the dashboard started. Runs until Ctrl-C.

It shows all namespaces if you can list their Leases, otherwise the namespace of
the context. -n selects one namespace. The buttons run 'leasehold release',
'revoke', 'resign', 'resize', 'pause', 'resume' and 'trigger', and delete Pods.
Each asks for confirmation, and does nothing if the state has changed meanwhile.

It needs nothing installed in the cluster and uses your permissions: list and
watch on leases to view, and those of each command to repair. It listens only on
127.0.0.1, and rejects requests without the secret in the URL that it prints. Do
not share that URL: anyone on this machine who has it can act as you.
Colleagues who run their own dashboard with the same --port can open your link
to a lock, election or job.

Examples
  leasehold dashboard
  leasehold dashboard -n billing --read-only
  leasehold dashboard --port 4600 --no-open

`;

const EXIT_CODES = plainExitCodesHelp([
  ['71', 'the port is in use'],
  ['128+n', 'ended by signal n: 130 after Ctrl-C'],
]);

export function addDashboardCommand(program: Command): void {
  const command = program
    .command('dashboard')
    .summary('show locks, elections and their problems in the browser')
    .description('Shows locks, elections and jobs in the browser, and what needs attention.')
    .usage('[options]')
    .option('--port <number>', 'port to listen on (default: any free port)')
    .option('--no-open', 'print the URL, but do not open a browser')
    .option('--read-only', 'hide all buttons that change something');
  addClusterOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (flags: DashboardFlags) => {
      const signals = new SignalHandling();
      const { runDashboard } = await import('../../../dashboard/server/run-dashboard.ts');
      process.exitCode = await runDashboard(flags, signals);
    });
}
