import type { Command } from 'commander';
import { addRepair } from '../../repair/options.ts';

const MANUAL = `
Asks the leader of an election to resign, waits until it has, and prints the new
leader. A leader that uses leasehold sees the request at its next renewal (every
2s by default), stops its work, and releases the Lease when the work has ended.
--to NAME chooses the next leader, by its identity or the name of its Pod.

A leader that uses another library (such as client-go) ignores the request.
Restart it, or use --force, which releases the Lease without notifying the
leader. If another candidate takes the Lease, two processes lead until the old
leader notices: at its next renewal with leasehold, at its renew deadline (10s
by default) with client-go. Until then only a fencing token protects the data
that they write.

If the leader changes before you confirm, the command does nothing. Needs get
and update on leases, and create on events to write an Event on the Lease.

Examples
  leasehold resign controller
  leasehold resign controller --to controller-7d9f-x2kq4 --timeout 1m
  leasehold resign kube-controller-manager -n kube-system --force

`;

export function addResignCommand(program: Command): void {
  const command = program
    .command('resign')
    .summary('ask a leader to step down')
    .description('Asks the leader of an election to resign.')
    .usage('NAME [options]')
    .argument('<name>', 'the election')
    .option('--to <candidate>', 'the candidate that should lead next')
    .option('--force', 'take the Lease from a leader that ignores the request')
    .option(
      '--timeout <duration>',
      'how long to wait for the leader to resign (default: the duration of the Lease, at least 5s)',
    );
  addRepair(
    command,
    MANUAL,
    [
      [
        '76',
        'the leader has not resigned within --timeout, was replaced without resigning, or leads again',
      ],
      ['81', 'nothing was changed: nobody leads, or somebody else does now'],
    ],
    async () => (await import('./run.ts')).runResign,
  );
}
