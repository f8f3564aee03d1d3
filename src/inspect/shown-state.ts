/** The word for the state of a lock or job in `ls`, `describe`, `status()` and the dashboard. JSON has separate fields. */
import { holderOf } from '../diagnosis/holder/holder.ts';
import { stateInView } from '../diagnosis/holder/state.ts';
import type { LockState, LockView, ScheduleView } from './views.ts';

/** A problem of a holder takes precedence over a pause. */
export function lockState(view: LockView): string {
  const state = stateOfHolders(view);
  return view.paused && ['free', 'held', 'reserved'].includes(state) ? 'paused' : state;
}

/** Ignores a pause, so that a program can wait until a paused lock is `free`. */
export function stateOfHolders(view: LockView): LockState | 'reserved' | 'silent' {
  const { state, holders, server } = view;
  if (state !== 'held') return state;
  if (holders.every((holder) => holderOf(holder).kind === 'reservation')) return 'reserved';
  // A lock server has its own heartbeats, so a missed renewal of the session means nothing there.
  const isSilent = holders.some((holder) => stateInView(holder) === 'silent');
  return isSilent && server === undefined ? 'silent' : state;
}

/** For a reader who sees no problems beside the state. A Pod's session never expires, so `held` would hide them. */
export function lockStateOrProblem(view: LockView, otherwise = lockState(view)): string {
  const { state, holders, pods } = view;
  // A deadlocked rollout names the waiting Pod, but it is the holder that never ends.
  const problem = pods?.problems.find(
    ({ kind, pod }) =>
      kind === 'rollout-deadlock' ||
      holders.some(
        ({ podLock }) => podLock?.name === pod.name && podLock.namespace === pod.namespace,
      ),
  );
  return state === 'held' && problem ? problem.kind : otherwise;
}

/** The permits of a semaphore. The pause of an unused plain lock is stored like the resize of a semaphore. */
export function semaphorePermits({
  permits,
  paused,
  holders,
  queue,
}: LockView): LockView['permits'] {
  const isPlain = paused && permits?.stated === 1 && holders.length + queue.length === 0;
  return isPlain ? null : permits;
}

/** A paused job is shown as `paused` only after its current run has finished. */
export function scheduleState({ state, paused }: ScheduleView): string {
  return paused && state === 'idle' ? 'paused' : state;
}

export interface ShownTick {
  readonly tick: string;
  readonly outcome: string;
}

/** Also has the tick of a run whose process has ended. Only the next process of the job stores that one as `lost`. */
export function unfinishedTicksOf({
  state,
  run,
  unfinishedTicks,
}: ScheduleView): readonly ShownTick[] {
  if (!run || state === 'running' || (run.triggered && !run.repeated)) return unfinishedTicks;
  const others = unfinishedTicks.filter(({ tick }) => tick !== run.tick);
  return [{ tick: run.tick, outcome: 'no outcome' }, ...others].sort((a, b) =>
    b.tick.localeCompare(a.tick),
  );
}
