import { systemClock } from '../../kube/system-clock.ts';
import { KILL_NOW, isNested } from './command-processes.ts';
import { Command } from './command.ts';
import {
  machineNow,
  type Deadline,
  type FromWatchdog,
  type ToWatchdog,
} from './watchdog-messages.ts';
import { exit } from '../../cli-runtime/exit.ts';
import { FORWARDED_SIGNALS } from '../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';

/**
 * The watchdog process: a child of `leasehold exec`, in its own Unix session. The watchdog terminates the command when
 * the lock expires or `leasehold exec` dies. This works even if `leasehold exec` was killed, suspended or stalled.
 * The watchdog is the parent of the command, unless that uses the terminal (`terminal-job.ts`).
 *
 *     idle --start--> running --the command ends--> leftovers --its group is gone--> ended
 *                     running, leftovers --deadline | end | exec is gone--> ending --> ended
 *
 * This file imports as little as possible to save memory, because every command has its own watchdog process.
 */

/**
 * How often the deadline is checked. After the machine resumes from suspend, the watchdog notices a missed deadline
 * within this time.
 */
const TICK_MS = 250;

const clock = systemClock();
let command: Command | undefined;
let deadline: Deadline = { validUntil: 0, killAt: 0 };
/** Whether `leasehold exec` has requested the command's termination. */
let isEndRequested = false;

function receive(message: ToWatchdog): void {
  switch (message.type) {
    case 'start':
      deadline = toOwnClock(message.deadline);
      if (clock.now() >= deadline.validUntil) send({ type: 'terminated' });
      else command = new Command(message.line, message.helper, { send, isLate });
      watch();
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
  const last = ['failed', 'ended', 'terminated'].includes(message.type);
  if (!process.connected) {
    // Exit by SIGKILL, because `process.exit()` would block until the last IPC message is read. The exit must not
    // block, because an outer `leasehold exec` may be waiting for this process.
    if (last) process.kill(process.pid, 'SIGKILL');
    return;
  }
  process.send?.(message, () => {
    if (last) exit();
  });
}

process.on('message', receive);
process.on(KILL_NOW, () => {
  if (!command) exit();
  isEndRequested = false;
  command.countAsCrash();
  terminate(clock.now());
});
process.on('disconnect', () => {
  if (!command) exit();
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
