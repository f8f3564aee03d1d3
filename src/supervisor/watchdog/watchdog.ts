import { closeSync, openSync } from 'node:fs';
import { systemClock } from '../../kube/system-clock.ts';
import { IDLE_TITLE, KILL_NOW, isNested } from './command-processes.ts';
import { Command } from './command.ts';
import type { HoldingsSnapshot } from './holdings.ts';
import {
  machineNow,
  type Deadline,
  type FromWatchdog,
  type ToWatchdog,
} from './watchdog-messages.ts';
import { FORWARDED_SIGNALS } from '../../cli-runtime/signal-receiver.ts';
import { flushStderr, printMessage } from '../../cli-runtime/stderr.ts';

/**
 * The watchdog process: a child of `leasehold exec`, in its own Unix session. The watchdog terminates the command when
 * the lock expires or `leasehold exec` dies. This works even if `leasehold exec` was killed, suspended or stalled.
 * The watchdog is the parent of the command, unless that uses the terminal (`terminal-job.ts`).
 *
 *     idle --start--> running --the command ends--> leftovers --its group is gone--> ended
 *                     running, leftovers --deadline | end | exec is gone--> ending --> ended
 *
 * The watchdog stays until leasehold has released the lock, and kills it. If leasehold dies first, it releases the lock.
 *
 * This file imports as little as possible to save memory, because every command has its own watchdog process.
 */

/**
 * How often the deadline is checked. After the machine resumes from suspend, the watchdog notices a missed deadline
 * within this time.
 */
const TICK_MS = 250;

const clock = systemClock();
/** Undefined before the start and after the end. */
let command: Command | undefined;
let holdings: HoldingsSnapshot | undefined;
let mayHaveSurvivors = false;
let idleSince = clock.now();
let isLeaseholdAlive = true;
let deadline: Deadline = { validUntil: 0, killAt: 0 };
/** Whether `leasehold exec` has requested the command's termination. */
let isEndRequested = false;

function receive(message: ToWatchdog): void {
  switch (message.type) {
    case 'start':
      if (!isLeaseholdAlive) break;
      deadline = toOwnClock(message.deadline);
      if (clock.now() >= deadline.validUntil)
        send({ type: 'terminated', exitCode: 0, wasKilled: false });
      else command = new Command(message.line, message.helper, { send, isLate });
      watch();
      break;
    case 'holdings':
      holdings = message.holdings;
      break;
    case 'exiting':
      closeStreams();
      break;
    case 'helper-exited':
      command?.dismissSentinel();
      break;
    case 'extend':
      if (mayExtendDeadline()) deadline = toOwnClock(message.deadline);
      break;
    case 'end':
      isEndRequested ||= command?.ending === false;
      terminate(toOwnClock({ validUntil: 0, killAt: message.killAt }).killAt);
      break;
    case 'signal':
      command?.signal(message.signal);
      break;
  }
}

/**
 * Whether the deadline for SIGKILL has passed. The same deadline applies to the command and to its remaining child
 * processes.
 */
function isLate(): boolean {
  return clock.now() >= deadline.killAt;
}

function watch(): void {
  if (!command || command.ending) return;
  const left = deadline.validUntil - clock.now();
  if (left > 0) {
    setTimeout(watch, Math.min(left, TICK_MS));
    return;
  }
  // If `leasehold exec` is stopped, the user's shell has the terminal. Otherwise the next term of `elect` needs it back.
  if (!command.hasTerminal) command.abandonTerminal();
  terminate(deadline.killAt);
}

/**
 * Whether a lock renewal may still postpone the SIGKILL. After `leasehold exec` has asked the command to exit, this is
 * true only while the command's main process runs. Remaining child processes get no extra time.
 */
function mayExtendDeadline(): boolean {
  return !command?.ending || (isEndRequested && command.isMainProcessAlive);
}

function terminate(killAt: number): void {
  deadline = { validUntil: 0, killAt: Math.min(killAt, deadline.killAt) };
  command?.terminate();
}

/**
 * Converts a deadline to this process's clock, which keeps counting while the machine is suspended. Reads the process's
 * clock first and the machine's clock second. With this order, a pause between the two reads makes the deadline
 * earlier, which is safe.
 */
function toOwnClock({ validUntil, killAt }: Deadline): Deadline {
  const own = clock.now();
  const machine = machineNow();
  return { validUntil: own + validUntil - machine, killAt: own + killAt - machine };
}

function send(message: FromWatchdog): void {
  const isLast = ['failed', 'ended', 'terminated'].includes(message.type);
  if (isLast) {
    mayHaveSurvivors = command?.mayHaveSurvivors ?? false;
    command = undefined;
    idleSince = clock.now();
    process.title = IDLE_TITLE;
  }
  // If the message is lost, the event `disconnect` follows.
  if (isLeaseholdAlive) process.send?.(message, () => undefined);
  else if (isLast) void releaseAndExit();
}

/** Call this when both leasehold and the command are gone. */
async function releaseAndExit(): Promise<void> {
  process.title = IDLE_TITLE;
  try {
    if (!holdings || holdings.sessions.length + holdings.terms.length === 0) return;
    if (mayHaveSurvivors)
      printMessage(
        'the lock is freed only after its TTL, because a process of the command may still run',
      );
    else
      await (
        await import('./release-holdings.ts')
      ).releaseHoldings(holdings, clock.now() - idleSince);
    await flushStderr();
  } finally {
    // `process.exit()` would block until the last IPC message is read.
    process.kill(process.pid, 'SIGKILL');
  }
}

/** Lets a caller that reads the output of leasehold see its end. After a kill, that caller had better wait for the release. */
function closeStreams(): void {
  for (const fd of [0, 1, 2]) {
    closeSync(fd);
    openSync('/dev/null', 'r+');
  }
}

process.on('message', receive);
process.on(KILL_NOW, () => {
  // The outer leasehold has given up on this process, which must start no command any more.
  if (!command && process.title !== IDLE_TITLE) process.kill(process.pid, 'SIGKILL');
  isEndRequested = false;
  command?.countAsCrash();
  terminate(clock.now());
});
process.on('disconnect', () => {
  isLeaseholdAlive = false;
  if (!command) {
    void releaseAndExit();
    return;
  }
  // The user's shell has the terminal again. Until the helper shells are dead, an exit of the command takes it away.
  command.abandonTerminal();
  if (!command.ending)
    printMessage(
      'the leasehold process has died and cannot renew the lock: terminating the command',
    );
  // In a nested `leasehold exec`, the command gets no grace period. The outer `leasehold exec` may have lost its lock
  // and killed our parent, so the command must stop immediately.
  terminate(isNested() ? clock.now() : deadline.killAt);
});
// Ignore these signals, because `leasehold exec` forwards them to the command. The watchdog also receives signals that
// are sent to a whole process tree or container, and must survive them.
for (const signal of [...FORWARDED_SIGNALS, 'SIGTSTP'] as const)
  process.on(signal, () => undefined);
process.title = 'leasehold-watchdog';
