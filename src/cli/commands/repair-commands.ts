import { Option, type Command } from 'commander';
import { addRepair } from '../../admin/commands/options.ts';
import type { PauseFlags } from '../../admin/commands/run-pause-and-trigger.ts';

const RELEASE_MANUAL = `
With --ask, leaves a request for all holders, or for that of --attempt. They
decide whether they release the lock. A program sees the request by
'held.releaseRequested', and others ignore it. 'leasehold exec' prints it. Then
waits up to 5s, and says whether they still hold the lock.

With --force, takes the lock from its holder and grants it to the next waiter.
This steals the lock, as leasehold cannot stop the process. A holder that
watches its lock notices at once, another one at its next renewal, within a
third of the ttl, and one that is paused or cut off when it continues. Until
then two processes may be at work, and only the fencing token protects what they
write to. So consider first:
  --ask                 the holder releases the lock when its work permits
  ending the process    it releases its locks; if it is killed, they are free
                        after the ttl
  leasehold revoke      frees all locks of a dead process, and checks whether it
                        is dead

It shows the holder and the state of its process, and asks you first. Nothing is
changed if that holder has released the lock meanwhile, or if its session was
silent and renews again. To remove a holder that cannot be read ('unreadable' in
leasehold ls), name its --attempt.

With --server it does the same to a lock of that lock server.

Needs get and update on leases; for --force also delete and patch; and create on
events, to write an Event on the Lease.

Examples
  leasehold release invoices --ask --reason 'a deployment waits'
  leasehold release invoices --dry-run --force
  leasehold release order-17 --server orders --ask
  leasehold release invoices --force --attempt 1f9a3c21-17 --yes -o json

`;

const REVOKE_MANUAL = `
Declares the process of a session dead, and frees all of its locks at once, each
for the next waiter. 'leasehold ls' and 'kubectl get lease LOCK' show the
session that holds a lock.

First it checks for a little over a third of the ttl whether the session renews
(not with --now), and shows what it holds and waits for. Then it asks you.

  It renews       Its process lives. It will lose all of its locks at its next
                  renewal. Until then it continues beside the next holders. If
                  you can, end the process instead.
  It is silent    Its process is dead, paused or cut off. By its own clock, it
                  stops relying on its locks four fifths of the ttl after its
                  last renewal. If it renews before you have answered, nothing
                  is changed.

Needs get, list, update and delete on leases, and create on events to write an
Event on the session and on each lock that it held.

Examples
  leasehold revoke billing-x2kq4-1f9a3c21
  leasehold revoke billing-x2kq4-1f9a3c21 --now --yes  # it is surely gone
  leasehold revoke billing-x2kq4-1f9a3c21 --dry-run -o json

`;

const RESIGN_MANUAL = `
Asks the leader of an election to resign, waits until it has, and prints the new
leader. A leader that uses leasehold sees the request at its next renewal (every
2s by default), tells its work to stop, and releases the Lease when the work has
ended. --to NAME lets a candidate lead next, by its identity or the name of its
Pod.

A leader with another library (such as client-go) does not know the request.
Restart it, or use --force: that releases the Lease in the leader's name,
without telling it. If another candidate takes it, two processes lead until the
old leader notices: at its next renewal with leasehold, at its renew deadline
(10s by default) with client-go. Until then only a fencing token protects what
they write to.

Only the term that you saw is ended. If somebody else leads by then, nothing is
changed. Needs get and update on leases, and create on events to write an Event
on the Lease.

Examples
  leasehold resign controller
  leasehold resign controller --to controller-7d9f-x2kq4 --timeout 1m
  leasehold resign kube-controller-manager -n kube-system --force

`;

const RESIZE_MANUAL = `
Changes how many permits of a semaphore may be in use, without a change of the
programs that use it. They still state their own number, but the one in the
semaphore's Lease counts. Shows how many permits are in use, and asks you first.

  more       waiters are admitted as far as there is room
  fewer      holders keep their permits, and nobody is admitted until there is
             room again
  0          nobody is admitted any more, and waiters go on waiting
  as stated  cancels the change

The number that the programs state is in their entries in the Lease. If nobody
uses the semaphore, or the entries disagree, as during a rollout, name it by
--stated. If somebody else has changed the number since you saw it, nothing is
changed.

Needs get, create, update and delete on leases, and create on events to write an
Event on the Lease. If the guard is enforced, it also needs the verb steal.

Examples
  leasehold resize gpu --permits 8 --dry-run
  leasehold resize gpu -n billing --permits 0 --yes
  leasehold resize gpu --permits 8 --stated 5 --yes -o json

`;

const PAUSE_MANUAL = `
While a job is paused, its processes skip its ticks. They need no restart. A run
that has begun goes on, but is not tried again if it fails. 'leasehold trigger'
still runs the job. 'leasehold describe' shows who has paused it, and why.

Processes with leasehold 0.1.0 do not know this, and run the job on.

Needs get and update on leases, and create on events to write an Event on the
Lease.

Examples
  leasehold pause nightly-report --reason 'migration 42'
  leasehold pause nightly-report -n billing --yes -o json

`;

const RESUME_MANUAL = `
The job runs at its next tick. Ticks that were skipped are not caught up.

Needs get and update on leases, and create on events to write an Event on the
Lease.

Examples
  leasehold resume nightly-report
  leasehold resume nightly-report -n billing --yes -o json

`;

const TRIGGER_MANUAL = `
One of the processes that run the job runs it once, at once, outside of its
schedule. The command waits until the run has begun, and prints its process. It
does not wait for the end: see 'leasehold describe'.

If the job runs already, the processes wait until that run has ended. After a
minute the request is withdrawn. A paused job runs, too.

Processes with leasehold 0.1.0 do not know this.

Needs get and update on leases, and create on events to write an Event on the
Lease.

Examples
  leasehold trigger nightly-report
  leasehold trigger nightly-report -n billing --yes -o json

`;

/** Adds the repair commands, which change locks, sessions, elections and jobs of other processes. */
export function addRepairCommands(program: Command): void {
  const release = program
    .command('release')
    .summary('ask the holder for a lock, or take it')
    .description(
      'Asks the holder of a lock to release it, or takes it and grants it to the next waiter.',
    )
    .usage('NAME --ask | --force [options]')
    .argument('<name>', 'the lock')
    .addOption(new Option('--ask', 'ask the holder to release it').conflicts('force'))
    .addOption(
      new Option('--reason <text>', 'with --ask: the reason, for the holder').conflicts('force'),
    )
    .option('--force', 'take the lock, although its holder may be at work')
    .option('--attempt <id>', 'which holder, if there are several or it cannot be read')
    .option('--server <name>', 'the lock server that has the lock');
  addRepair(
    release,
    RELEASE_MANUAL,
    [['81', 'nothing was changed: nobody holds the lock, or another attempt does']],
    async () => (await import('../../admin/commands/run-release.ts')).release,
  );

  const revoke = program
    .command('revoke')
    .summary('free all locks of a dead process')
    .description('Ends the session of a process, and frees all of its locks at once.')
    .usage('SESSION [options]')
    .argument('<session>', "the session's Lease")
    .option('--now', 'do not check first whether it renews');
  addRepair(
    revoke,
    REVOKE_MANUAL,
    [['81', 'nothing was changed: the session ended, or renews again']],
    async () => (await import('../../admin/commands/run-revoke.ts')).runRevoke,
  );

  const resign = program
    .command('resign')
    .summary('ask a leader to step down')
    .description('Asks the leader of an election to resign.')
    .usage('NAME [options]')
    .argument('<name>', 'the election')
    .option('--to <candidate>', 'who should lead next')
    .option('--force', 'take the Lease from a leader that does not know the request')
    .option(
      '--timeout <duration>',
      'how long to wait for it (default: the duration of the Lease, at least 5s)',
    );
  addRepair(
    resign,
    RESIGN_MANUAL,
    [
      ['76', '--timeout: the leader has not resigned in time, or it leads again'],
      ['81', 'nothing was changed: nobody leads, or somebody else does now'],
    ],
    async () => (await import('../../admin/commands/run-resign.ts')).runResign,
  );

  const resize = program
    .command('resize')
    .summary("change the number of a semaphore's permits")
    .description("Changes the number of a semaphore's permits.")
    .usage('NAME --permits N [options]')
    .argument('<name>', 'the semaphore')
    .requiredOption('--permits <n>', 'how many may be in use, from 0 to 1000000')
    .option('--stated <n>', 'the number that its programs state, if it is unknown');
  addRepair(
    resize,
    RESIZE_MANUAL,
    [['81', 'nothing was changed: somebody else has changed the number meanwhile']],
    async () => (await import('../../admin/commands/run-resize.ts')).runResize,
  );

  const pause = program
    .command('pause')
    .summary('stop a scheduled job from running')
    .description('Pauses a scheduled job, until it is resumed.')
    .usage('NAME [options]')
    .argument('<name>', 'the job')
    .option('--reason <text>', 'why, for people');
  addRepair(pause, PAUSE_MANUAL, [], async () => {
    const { runPause } = await import('../../admin/commands/run-pause-and-trigger.ts');
    return (name, flags: PauseFlags) => runPause(name, flags, true);
  });

  const resume = program
    .command('resume')
    .summary('let a paused job run again')
    .description('Ends the pause of a scheduled job.')
    .usage('NAME [options]')
    .argument('<name>', 'the job');
  addRepair(resume, RESUME_MANUAL, [], async () => {
    const { runPause } = await import('../../admin/commands/run-pause-and-trigger.ts');
    return (name, flags: PauseFlags) => runPause(name, flags, false);
  });

  const trigger = program
    .command('trigger')
    .summary('run a scheduled job once, now')
    .description('Lets a process run a scheduled job once, outside of its schedule.')
    .usage('NAME [options]')
    .argument('<name>', 'the job');
  addRepair(
    trigger,
    TRIGGER_MANUAL,
    [['76', 'no process has begun the run within a minute, and none will']],
    async () => (await import('../../admin/commands/run-pause-and-trigger.ts')).runTrigger,
  );
}
