import { Option, type Command } from 'commander';
import type { ReserveFlags, UnreserveFlags } from './run.ts';
import { addClusterOptions } from '../../../cli-runtime/connection-options.ts';
import { plainExitCodesHelp } from '../../../cli-runtime/exit-codes.ts';
import { PERMITS_EXIT_CODE, permitsOf } from '../../../cli-runtime/permits-option.ts';

const RESERVE_MANUAL = `
Waits in the lock's queue, prints the fencing token, and exits. The lock then
stays taken until 'leasehold unreserve'. A reservation never expires, so prefer
'leasehold exec' if one command covers all the work.

If the owner has already reserved the lock, this prints the same token. So runs
with the same owner do not exclude each other: give each its own owner. Owners
are compared exactly, and have at most 244 characters. A repeated command does
not change the reason.

If this command is killed or ends with code 69, the lock may be reserved.
Repeat the command, or run 'leasehold unreserve'.

Needs the permissions of an application, and under the guard the verb reserve.

Examples
  leasehold reserve prod --owner "run-\${RUN_ID:?}" --timeout 30m
  leasehold reserve reboot --owner "$NODE" --permits 3
  kubectl leasehold reserve staging --owner alice --reason demo --try

`;

const UNRESERVE_MANUAL = `
Passes the lock to the next waiter, and removes the owner's runs of
'leasehold reserve' from the queue. Five seconds later, it deletes their
sessions and exits.

It also succeeds if the owner has no reservation, and then names the lock's
other owners. It never releases their holds, or that of a program such as
'leasehold exec'. If it fails, repeat it until it succeeds, before the same
owner reserves the lock again.

Needs get, update and delete on leases, and under the guard the verb reserve.

Examples
  leasehold unreserve prod --owner "run-\${RUN_ID:?}"
  kubectl leasehold unreserve staging --owner alice

`;

const UNUSABLE = ['73', 'the Lease or the namespace cannot be used for a lock'] as const;

const RESERVE_CODES = plainExitCodesHelp([
  PERMITS_EXIT_CODE,
  UNUSABLE,
  ['75', '--try: somebody else holds the lock'],
  ['76', '--timeout: the lock was not granted in time'],
  ['79', 'the request was cancelled, or its session expired, as in an outage'],
  ['128+n', 'signal n ended the wait'],
]);

export function addReserveCommands(program: Command): void {
  const reserve = program
    .command('reserve')
    .summary('take a lock, and keep it after this command has exited')
    .description('Takes a lock for an owner, and keeps it without a running process.')
    .usage('NAME --owner OWNER [options]')
    .argument('<name>', 'the lock')
    .requiredOption('--owner <name>', 'who reserves it: a person, a node or a pipeline run')
    .option('--reason <text>', 'shown to those who wait; at most 256 characters')
    .option('--permits <n>', 'take one permit of a semaphore that has this many', permitsOf)
    .option('--timeout <duration>', 'give up after this time, such as 30s, 5m, 2h')
    .addOption(
      new Option('--try', 'do not wait while somebody holds the lock').conflicts('timeout'),
    )
    .option(
      '--ttl <duration>',
      'how long this command stays in the queue if it is killed or cut off: 2s to 3600s; no limit for the reservation',
      '5m',
    );
  addClusterOptions(reserve)
    .addHelpText('after', RESERVE_MANUAL + RESERVE_CODES)
    .action(async (name: string, flags: ReserveFlags) => {
      const { runReserve } = await import('./run.ts');
      process.exitCode = await runReserve(name, flags);
    });

  const unreserve = program
    .command('unreserve')
    .summary('end a reservation')
    .description("Ends an owner's reservation of a lock.")
    .usage('NAME --owner OWNER [options]')
    .argument('<name>', 'the lock')
    .requiredOption('--owner <name>', 'the owner of the reservation');
  addClusterOptions(unreserve)
    .addHelpText('after', UNRESERVE_MANUAL + plainExitCodesHelp([UNUSABLE]))
    .action(async (name: string, flags: UnreserveFlags) => {
      const { runUnreserve } = await import('./run.ts');
      process.exitCode = await runUnreserve(name, flags);
    });
}
