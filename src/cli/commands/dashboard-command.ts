import type { Command } from 'commander';
import { addClusterOptions } from '../../cli-runtime/connection-options.ts';
import type { DashboardFlags } from '../../dashboard/server/run-dashboard.ts';
import { plainExitCodesHelp } from '../../cli-runtime/exit-codes.ts';
import { SignalHandling } from '../../cli-runtime/signal-receiver.ts';

const MANUAL = `
Shows in the browser what needs attention and how to mend it, and all locks,
elections, jobs and lock servers, live. Each has a page: who has it, who waits,
and who had it since this program was started. It runs until Ctrl-C.

It shows all namespaces if you may list their Leases, else that of the context;
with -n only that one. The buttons do what 'leasehold release', 'revoke',
'resign', 'resize', 'pause', 'resume' and 'trigger' do, and delete Pods. Each
asks first, and changes nothing if somebody else has done so meanwhile.

It needs nothing in the cluster and has your permissions: list and watch on
leases to look, and what the commands need to repair. It listens on 127.0.0.1
only, and answers nobody without the secret in the address that it prints. Do
not pass that address on: who has it can do on this machine what you can.

Examples
  leasehold dashboard
  leasehold dashboard -n billing --read-only
  leasehold dashboard --port 4600 --no-open

`;

const EXIT_CODES = plainExitCodesHelp([
  ['71', 'the port is taken'],
  ['128+n', 'ended by signal n: 130 after Ctrl-C'],
]);

export function addDashboardCommand(program: Command): void {
  const command = program
    .command('dashboard')
    .summary('show locks in the browser, and what is stuck')
    .description('Shows locks, elections and jobs in the browser, and what needs attention.')
    .usage('[options]')
    .option('--port <number>', 'listen here instead of on a free port')
    .option('--no-open', 'print the address, but open no browser')
    .option('--read-only', 'leave out all buttons that change something');
  addClusterOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (flags: DashboardFlags) => {
      const signals = new SignalHandling();
      const { runDashboard } = await import('../../dashboard/server/run-dashboard.ts');
      process.exitCode = await runDashboard(flags, signals);
    });
}
