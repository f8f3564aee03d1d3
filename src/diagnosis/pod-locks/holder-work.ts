import type { Entry } from '../../protocol/entry.ts';
import { mayHoldBeside } from '../../protocol/mode.ts';
import type { ContainerHealth } from '../../protocol/pod-lock/pod-health.ts';
import { LOCK_LABEL, UNTIL_ANNOTATION } from '../../protocol/pod-lock/request.ts';
import { waitReason } from '../../protocol/pod-lock/wait-reason.ts';
import { spanText } from '../../util/duration.ts';
import { holdsText, isAwaited, type Holder } from './holder.ts';
import { podProblem, REACTION_MS, type PodLockProblem, type PodLockProblemKind } from './kinds.ts';
import {
  holderDeletion,
  holdingJob,
  notProcessed,
  removeBrokenHolder,
  replacePod,
  showEvents,
} from './remedies.ts';
import { orphanedPod } from './unlocked.ts';

/** A holder normally starts and becomes ready within this time, including the image pull. */
const STARTUP_MS = 300_000;
/** A container with this many restarts is in a crash loop, until it has run for `STABLE_MS`. */
const CRASH_LOOP_RESTARTS = 3;
const STABLE_MS = 360_000;
/** The reasons of a container's state during a normal start. */
const STARTUP_REASONS = ['', 'ContainerCreating', 'PodInitializing', 'Completed'];
const READ_LOGS = "check the Pod's Events and logs";

/** Says why a holder that is not terminating does no visible work. Undefined if it works, or may be about to. */
export function idleHolder(holder: Holder, now: number): PodLockProblem | undefined {
  const { ungatedAt, createdAt } = holder.pod;
  // The entry of a Job's retry is dated from the start of the Job's hold.
  const heldMs = now - (ungatedAt ?? Math.max(holder.entry.since ?? now, createdAt));
  if (heldMs < REACTION_MS) return waitsForItself(holder);
  if (holder.pod.isGated) return stillGated(holder);
  return (
    waitsForItself(holder) ??
    unscheduled(holder) ??
    failingStart(holder) ??
    pastItsOption(holder, now) ??
    (isAwaited(holder.lock) ? stoppedContainer(holder, now) : undefined) ??
    (heldMs >= STARTUP_MS ? notReady(holder, now) : undefined)
  );
}

function waitsForItself(holder: Holder): PodLockProblem | undefined {
  const { lock, entry, pod } = holder;
  const isBlocked = (waiter: Entry): boolean =>
    waiter.text.split(' ').includes(`principal=pod:${pod.uid}`) &&
    !mayHoldBeside([entry], waiter, lock.record?.resized);
  if (!lock.record?.queue.some(isBlocked)) return undefined;
  const text = `remove the label ${LOCK_LABEL} from the Pod template, or remove the lock call from the program`;
  return podProblem('waits-for-itself', pod, {
    cause: `${holdsText(holder)} through its label, and a process in the Pod waits for the same lock, so the Pod blocks itself`,
    remedy: [{ text }, replacePod(pod)],
  });
}

function stillGated(holder: Holder): PodLockProblem | undefined {
  const { lock, pod } = holder;
  const reason = waitReason(pod, lock.record);
  if (reason === 'orphaned') return orphanedPod(pod, `${holdsText(holder)}, but`);
  // A pause and a terminating Lease are reported as problems of their own.
  if (reason !== 'ungating') return undefined;
  const skip = {
    text: `if the operator keeps failing to ungate this Pod, but not others, delete the ${holdingJob(holder.options, pod) ? 'Job' : 'Pod'} to free the lock`,
    command: holderDeletion(holder.options, pod),
  };
  return notProcessed(pod, `${holdsText(holder)}, but is still gated`, skip);
}

function unscheduled(holder: Holder): PodLockProblem | undefined {
  const { otherGates, unschedulable } = holder.pod;
  if (otherGates.length > 0) {
    const symptom = `waits for the scheduling gate ${otherGates.join(', ')}`;
    return deletable(
      'holder-unschedulable',
      holder,
      symptom,
      'check the controller of that scheduling gate',
    );
  }
  if (unschedulable === undefined) return undefined;
  const fix = 'add a suitable node, or correct the Pod template';
  return deletable('holder-unschedulable', holder, `cannot be scheduled: ${unschedulable}`, fix);
}

function failingStart(holder: Holder): PodLockProblem | undefined {
  const { phase, initContainers, containers } = holder.pod;
  if (phase !== 'Pending') return undefined;
  const failing = [...initContainers, ...containers].find(
    ({ reason }) => !STARTUP_REASONS.includes(reason),
  );
  return (
    failing &&
    deletable(
      'holder-not-ready',
      holder,
      `cannot start: see container ${failing.name}${reasonText(failing)}`,
      READ_LOGS,
    )
  );
}

/** The holder's own option has ended the hold, but the operator has not released the lock. */
function pastItsOption(holder: Holder, now: number): PodLockProblem | undefined {
  const { options, pod } = holder;
  const { untilReady, untilExited = '', atMostSeconds = Infinity } = options;
  const exitedAt = pod.containers.find(({ name }) => name === untilExited)?.exitedAt;
  const endedAt = Math.min(
    untilReady && pod.isReady ? (pod.readyChangedAt ?? now) : now,
    pod.finishedContainers.includes(untilExited) ? (exitedAt ?? 0) : now,
    pod.hasStarted ? (pod.reportedAt ?? now) + atMostSeconds * 1_000 : now,
  );
  if (now - endedAt < REACTION_MS) return undefined;
  return notProcessed(
    pod,
    `${holdsText(holder)}, although its annotation leasehold.dev/until or leasehold.dev/at-most should have released the lock`,
  );
}

/** The containers that do the work: the one that `until` names, or else all. */
function workers({ options: { untilExited }, pod }: Holder): readonly ContainerHealth[] {
  return pod.containers.filter(({ name }) => name === (untilExited ?? name));
}

function stoppedContainer(holder: Holder, now: number): PodLockProblem | undefined {
  const { pod } = holder;
  if (pod.phase === 'Pending') return undefined;
  const isFinished = ({ name }: ContainerHealth): boolean => pod.finishedContainers.includes(name);
  const isDown = ({ isRunning, exitedAt = 0 }: ContainerHealth): boolean =>
    !isRunning && now - exitedAt >= REACTION_MS;
  const isLooping = ({ restarts, exitedAt = 0 }: ContainerHealth): boolean =>
    restarts >= CRASH_LOOP_RESTARTS && now - exitedAt < STABLE_MS;
  const looping = workers(holder).find((one) => isLooping(one) && !isFinished(one));
  if (looping) {
    return deletable(
      'holder-not-working',
      holder,
      `its container ${looping.name} keeps restarting`,
      READ_LOGS,
    );
  }
  const down = workers(holder).find(isDown);
  if (!down) return undefined;
  const running = pod.containers.filter(({ isRunning }) => isRunning).map(({ name }) => name);
  if (!isFinished(down) || running.length === 0) {
    return deletable(
      'holder-not-working',
      holder,
      `its container ${down.name} is not running${reasonText(down)}`,
      READ_LOGS,
    );
  }
  const symptom = `its container ${down.name} has exited, and only ${running.join(', ')} still ${running.length === 1 ? 'runs' : 'run'}`;
  const fix = holder.options.job
    ? 'make the containers that keep running native sidecars, so that the Job can finish'
    : `if ${down.name} is the main container, add the annotation "${UNTIL_ANNOTATION}: exited:${down.name}" to the Pod template; otherwise put the main container's name there`;
  return deletable('holder-not-working', holder, symptom, fix);
}

function notReady(holder: Holder, now: number): PodLockProblem | undefined {
  const { lock, options, pod } = holder;
  const late = (symptom: string): PodLockProblem =>
    deletable('holder-not-ready', holder, symptom, READ_LOGS);
  const span = spanText(STARTUP_MS);
  const unready = [...pod.initContainers, ...workers(holder)].find(({ isReady }) => !isReady);
  const detail = unready ? `: see container ${unready.name}${reasonText(unready)}` : '';
  if (pod.phase === 'Pending') return late(`has not started after ${span}${detail}`);
  if (pod.phase !== 'Running') return late(`is in the phase ${pod.phase}`);
  if (pod.isReady) return undefined;
  const isLongUnready =
    unready && isAwaited(lock) && now - (pod.readyChangedAt ?? now) >= STARTUP_MS;
  return options.untilReady || isLongUnready
    ? late(`is not ready after ${span}${detail}`)
    : undefined;
}

function reasonText({ reason }: ContainerHealth): string {
  return reason === '' ? '' : ` (${reason})`;
}

function deletable(
  kind: PodLockProblemKind,
  holder: Holder,
  symptom: string,
  fix: string,
): PodLockProblem {
  const { pod } = holder;
  const [removal, ...commands] = removeBrokenHolder(pod);
  return podProblem(kind, pod, {
    cause: `${holdsText(holder)}, but ${symptom}`,
    remedy: [{ text: `${fix}. To free the lock, ${removal.text}` }, showEvents(pod), ...commands],
    isFixedByDeletion: !pod.ownerJob,
  });
}
