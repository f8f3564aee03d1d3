import type { Command } from 'commander';
import { addRepair } from '../../repair/options.ts';

const MANUAL = `
Declares the process of a session dead, and frees all of its locks at once, each
for the next waiter. 'leasehold ls' and 'kubectl get lease LOCK' show the
session that holds a lock.

The command first watches the session for about a third of its TTL, to see
whether the process still renews it (--now skips this). Then it shows the locks
that the process holds or waits for, and asks for confirmation.

  Still renewed   The process is alive. It will lose all of its locks at its
                  next renewal, and until then runs concurrently with the next
                  holders. If you can, stop the process instead.
  Not renewed     The process is dead, paused or partitioned. It considers its
                  locks lost four fifths of the TTL after its last renewal. If
                  it renews before you confirm, nothing is changed.

Needs get, list, update and delete on leases, and create on events to write an
Event on the session and on each lock that it held.

Examples
  leasehold revoke billing-x2kq4-1f9a3c21
  leasehold revoke billing-x2kq4-1f9a3c21 --now --yes  # process is dead
  leasehold revoke billing-x2kq4-1f9a3c21 --dry-run -o json

`;

export function addRevokeCommand(program: Command): void {
  const command = program
    .command('revoke')
    .summary('free all locks of a dead process')
    .description('Ends the session of a process, and frees all of its locks at once.')
    .usage('SESSION [options]')
    .argument('<session>', "the session's Lease")
    .option('--now', 'do not check whether the session is still being renewed');
  addRepair(
    command,
    MANUAL,
    [['81', 'nothing was changed: the session has ended, or is being renewed again']],
    async () => (await import('./run.ts')).runRevoke,
  );
}
