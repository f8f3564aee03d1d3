import { Option, type Command } from 'commander';
import { addClusterOptions } from '../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp } from '../../cli-runtime/exit-codes.ts';
import type { ListFlags } from '../../admin/commands/with-locks.ts';

const KINDS = ['lock', 'election', 'session', 'schedule', 'state', 'server', 'all'];

const MANUAL = `
Lists what the Leases say. It only sends list requests, and needs the verb list
on leases. Ages are computed by the API server's clock, to the second. A lock
that nobody holds or waits for has no Lease and is not listed.

The state of a lock
  held         its holder renews its session
  overdue      the session was not renewed for its ttl. The first waiter takes
               the lock over. Without a waiter it stays like this until somebody
               wants the lock.
  blank, void  its holder is dead or disowns it. The next process that looks
               passes the lock on.
  missing      the session was deleted. A waiter passes the lock on one ttl
               after it has noticed that.
  unreadable   an annotation cannot be read. That blocks the lock until somebody
               removes it: see 'leasehold describe'.
  free         nobody holds the lock. The first waiter will take it.

Sessions are the heartbeats of processes. TTL LEFT is the time until others may
consider a process dead; if negative, it has been overdue for that long.

A lock server has one line. --server lists its locks: it asks the servers as an
application does, so it needs that role. If it cannot reach their Pods directly,
it goes through the API server, with get and create on pods/portforward.

--deadlocks lists only processes that wait for each other, one line each: the
first waits for what the second holds, and so on in a circle.

In a narrow terminal long names lose their middle, and some columns are omitted;
-o wide shows everything. States: docs/cli.md. JSON: docs/cli-json.md.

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
      new Option('-o, --output <format>', 'wide: all columns; json, yaml: for programs').choices([
        'wide',
        'json',
        'yaml',
      ]),
    )
    .option('--no-headers', 'omit the titles of tables')
    .addOption(
      new Option('--kind <kind>', 'list only this kind; all: other Leases, too').choices(KINDS),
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
      const { list } = await import('../../admin/commands/run-ls.ts');
      process.exitCode = await list(flags);
    });
}
