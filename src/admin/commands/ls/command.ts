import { Option, type Command } from 'commander';
import { addClusterOptions } from '../../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import type { ListFlags } from '../../locks/with-locks.ts';

const KINDS = ['lock', 'election', 'session', 'job', 'schedule', 'state', 'server', 'all'];

const MANUAL = `
Reads the state from Leases. It sends only list requests and needs the verb list
on leases. Ages are computed by the API server's clock, to the second. A lock
that nobody holds or waits for has no Lease and is not listed.

The state of a lock
  held         its holder renews its session
  reserved     a reservation holds it, until 'leasehold unreserve'
  silent       its holder has missed a renewal, and has probably ended
  overdue      the session was not renewed within its TTL. The first waiter
               takes the lock over. Without a waiter, the lock stays overdue
               until a process requests it.
  blank, void  its holder's session was revoked (blank), or the holder abandoned
               the attempt (void). The next process that reads the lock hands it
               over.
  missing      the session was deleted. A waiter passes the lock on one ttl
               after it has noticed that.
  unreadable   an annotation cannot be read. That blocks the lock until somebody
               removes it: see 'leasehold describe'.
  free         nobody holds the lock. The first waiter will take it.

Sessions are the heartbeats of processes. TTL LEFT is the time until others may
consider a process dead; if negative, it has been overdue for that long.

A lock server is listed as one row. --server lists its locks: it queries the
servers like an application, so it needs the same Role. If their Pods are not
reachable, it forwards a port, which needs get and create on pods/portforward.

--deadlocks lists only processes that wait for each other, one line each: the
first waits for what the second holds, and so on in a cycle. With -A, it also
finds deadlocks across namespaces. PROOF says how sure the deadlock is:
  certain      the caller keeps its locks while it waits, as in lockAll or with
               detectDeadlock
  likely       the caller is inside run() of the lock that it holds
  possible     the caller's process holds the lock, perhaps for another task

In a narrow terminal, long names are truncated and some columns are omitted;
-o wide shows everything. States: docs/operations/inspect-and-repair.md.
JSON: docs/reference/cli-json.md.

Examples
  leasehold ls -n billing
  leasehold ls -A --kind lock -o wide
  leasehold ls -A --deadlocks
  leasehold ls --server orders
  leasehold ls -A -o json | jq '.items[] | select(.state == "overdue")'
  kubectl leasehold ls -A -l leasehold.dev/leader-label=enabled

`;

export function addLsCommand(program: Command): void {
  const command = program
    .command('ls')
    .summary('list locks, elections and sessions')
    .description('Lists locks, elections and sessions.')
    .usage('[options]')
    .addOption(new Option('-A, --all-namespaces', 'list all namespaces').conflicts('namespace'))
    .addOption(
      new Option(
        '-o, --output <format>',
        'wide: all columns; json, yaml: machine-readable',
      ).choices(['wide', 'json', 'yaml']),
    )
    .option('--no-headers', 'omit the header rows')
    .addOption(
      new Option(
        '--kind <kind>',
        "list only this kind; 'all' includes the Leases of other programs",
      ).choices(KINDS),
    )
    .option('-l, --selector <selector>', 'label selector, as for kubectl')
    .addOption(
      new Option('--deadlocks', 'list only processes that wait for each other').conflicts([
        'kind',
        'selector',
      ]),
    )
    .addOption(
      new Option('--server <name>', 'list the locks of this lock server').conflicts([
        'kind',
        'selector',
        'deadlocks',
        'allNamespaces',
      ]),
    );
  addClusterOptions(command)
    .addHelpText('after', MANUAL + plainExitCodesHelp([]))
    .action(async (flags: ListFlags) => {
      const { list } = await import('./run.ts');
      process.exitCode = await list(flags);
    });
}
