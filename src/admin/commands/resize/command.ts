import type { Command } from 'commander';
import { addRepair } from '../../repair/options.ts';

const MANUAL = `
Changes how many permits of a semaphore may be in use, without changing the
programs that use it. The limit in the semaphore's Lease overrides the "stated"
limit, which is the one configured in the programs. Shows how many permits are
in use, and asks for confirmation.

  A higher limit admits waiters while permits are free.
  A lower limit takes no permits from holders. No waiter is admitted until
    enough permits are released. A call for more permits than the limit waits
    until you raise the limit, and so do all calls behind it.
  A limit of 0 pauses any lock, including a Pod lock. Holders keep the lock, and
    no waiter is admitted until 'leasehold resume' restores the earlier limit.
  To undo a resize, pass the limit that is configured in the programs.

A semaphore has one resize at a time. The locks of a lock server cannot be
resized or paused.

The command reads the programs' configured limit from the Lease. Pass that limit
with --stated if no program is using the semaphore, or if the programs have
different limits, as during a rollout. A pause needs no --stated.
If another user resizes the semaphore before you confirm, nothing is changed.

Needs get, create, update and delete on leases, and create on events to write an
Event on the Lease. If leasehold's admission policies (the guard) are enforced,
it also needs the custom RBAC verb steal.

Examples
  leasehold resize gpu --permits 8 --dry-run
  leasehold resize gpu -n billing --permits 0 --yes
  # Allow 8 permits, where the programs are configured with 5:
  leasehold resize gpu --permits 8 --stated 5 --yes -o json

`;

export function addResizeCommand(program: Command): void {
  const command = program
    .command('resize')
    .summary("change a semaphore's permits, or pause a lock")
    .description("Changes the number of a semaphore's permits, or pauses any lock.")
    .usage('NAME --permits N [options]')
    .argument('<name>', 'the semaphore or lock')
    .requiredOption(
      '--permits <n>',
      'how many permits may be in use, from 0 to 1000000; 0 pauses the lock',
    )
    .option(
      '--stated <n>',
      'the number of permits configured in the programs that use the semaphore (default: read from the Lease)',
    );
  addRepair(
    command,
    MANUAL,
    [['81', 'nothing was changed: somebody else has changed the number of permits meanwhile']],
    async () => (await import('./run.ts')).runResize,
  );
}
