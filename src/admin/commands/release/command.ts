import { Option, type Command } from 'commander';
import { addRepair } from '../../repair/options.ts';

const MANUAL = `
With --ask, sends a release request to all holders, or to the one selected by
--attempt. Each holder decides whether to release the lock. Programs receive the
request through 'held.releaseRequested', and 'leasehold exec' prints it. The
command then waits up to 5s, and reports whether the lock is still held.

With --force, takes the lock from its holder and grants it to the next waiter.
This steals the lock, because leasehold cannot stop the process. A holder that
watches its lock notices immediately, other holders at their next renewal
(within a third of the TTL), and a paused or partitioned holder only when it
recovers. Until then two processes may be working, and only the fencing token
protects the data that they write. Consider these alternatives first:
  --ask                 the holder releases the lock when its work permits
  ending the process    it releases its locks; if it is killed, they are free
                        after the ttl
  leasehold revoke      frees all locks of a dead process, and checks whether it
                        is dead

With --force, the command first shows the holder and whether it is alive, and
asks for confirmation. Nothing is changed if, before you confirm, the holder
releases the lock, or a holder that seemed dead sends a heartbeat again. If
'leasehold ls' shows the lock as 'unreadable', a holder annotation of the Lease
cannot be parsed: to remove it, pass that holder's ID with --attempt.

With --server, the command acts on a lock of that lock server, not on a Lease.

Needs get and update on leases; for --force also delete and patch; and create on
events, to write an Event on the Lease.

Examples
  leasehold release invoices --ask --reason 'a deployment waits'
  leasehold release invoices --dry-run --force
  leasehold release order-17 --server orders --ask
  leasehold release invoices --force --attempt 1f9a3c21-17 --yes -o json

`;

export function addReleaseCommand(program: Command): void {
  const command = program
    .command('release')
    .summary('request or force the release of a lock')
    .description(
      'Asks the holder of a lock to release it, or takes it and grants it to the next waiter.',
    )
    .usage('NAME --ask | --force [options]')
    .argument('<name>', 'the lock')
    .addOption(new Option('--ask', 'ask the holder to release the lock').conflicts('force'))
    .addOption(
      new Option('--reason <text>', 'with --ask: a reason to show to the holder').conflicts(
        'force',
      ),
    )
    .option('--force', 'take the lock, although its holder may still be working')
    .option(
      '--attempt <id>',
      'the holder to act on, by the ID that the describe command shows as Attempt; use it if the lock has several holders, or a holder annotation is corrupt',
    )
    .option('--server <name>', 'name of the lock server that manages the lock');
  addRepair(
    command,
    MANUAL,
    [['81', 'nothing was changed: the lock is free, or has a different holder']],
    async () => (await import('./run.ts')).release,
  );
}
