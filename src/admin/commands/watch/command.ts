import { Option, type Command } from 'commander';
import { addClusterOptions } from '../../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import type { WatchFlags } from '../../locks/with-locks.ts';
import { SignalHandling } from '../../../cli-runtime/signal-receiver.ts';

const MANUAL = `
Prints what happens to locks, elections and sessions, one line each, until it is
ended (Ctrl-C). With a name it prints only the changes of that lock, election or
session; for a session, also those of its locks. 'leasehold ls' shows the
current state. It is read-only, and needs the verbs list and watch on leases.

The internal locks of lock servers are omitted, as in 'leasehold ls'. --kind all
includes them.

With --server it polls that lock server once per second, so it can miss a lock
that is held for less than a second.

Some types of changes (all are in docs/reference/cli-json.md)
  acquired, released   a free lock was acquired; the holder released it
  waiting, granted     a session joined the queue; it got the lock (with the
                       previous holder and the waiting time)
  lost, dropped        a holder lost the lock, or a waiter its place, and why
  session-revoked      the session is dead, and loses all of its locks
  session-overdue      a read confirmed that it was not renewed for the ttl
  leading, resigned    a leader was elected, and who led before; it resigned

When the API server cannot be reached
  it prints a message, retries, and continues from the last change. If the
  server has compacted that resourceVersion, changes in between are missing. A
  dead connection is detected within 11 seconds, and causes no false
  session-overdue lines.

Examples
  leasehold watch -n billing
  leasehold watch invoices
  leasehold watch order-17 --server orders
  leasehold watch -A -o json | jq -c 'select(.type == "lost")'

`;

const EXIT_CODES = plainExitCodesHelp([['128+n', 'ended by signal n: 130 after Ctrl-C']]);

export function addWatchCommand(program: Command): void {
  const command = program
    .command('watch')
    .summary('print changes as they happen')
    .description('Prints what happens to locks, elections and sessions.')
    .usage('[NAME] [options]')
    .argument('[name]', 'a lock, an election, or a session (default: all)')
    .addOption(new Option('-A, --all-namespaces', 'watch all namespaces').conflicts('namespace'))
    .addOption(
      new Option('-o, --output <format>', 'machine-readable output').choices(['json', 'yaml']),
    )
    .addOption(
      new Option('--kind <kind>', "'all' includes the Leases of other programs").choices(['all']),
    )
    .addOption(
      new Option('--server <name>', 'name of the lock server that manages the lock').conflicts(
        'allNamespaces',
      ),
    );
  addClusterOptions(command)
    .addHelpText('after', MANUAL + EXIT_CODES)
    .action(async (name: string | undefined, flags: Omit<WatchFlags, 'name'>) => {
      const signals = new SignalHandling();
      const { watch } = await import('./run.ts');
      process.exitCode = await watch({ ...flags, name }, signals);
    });
}
