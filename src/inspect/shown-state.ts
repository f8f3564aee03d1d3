/** The word for the state of a lock or job in `ls`, `describe`, `status()` and the dashboard. JSON has separate fields. */
import { holderOf } from '../diagnosis/holder/holder.ts';
import { stateInView } from '../diagnosis/holder/state.ts';
import type { LockState, LockView, ScheduleView } from './views.ts';

export function lockState(view: LockView): LockState | 'reserved' | 'silent' {
  const { state, holders, server } = view;
  if (state !== 'held') return state;
  if (holders.every((holder) => holderOf(holder).kind === 'reservation')) return 'reserved';
  // A lock server has its own heartbeats, so a missed renewal of the session means nothing there.
  const isSilent = holders.some((holder) => stateInView(holder) === 'silent');
  return isSilent && server === undefined ? 'silent' : state;
}

/** For a reader who sees no problems beside the state. A Pod's session never expires, so `held` would hide them. */
export function lockStateOrProblem(view: LockView): string {
  const { state, holders, pods } = view;
  // A deadlocked rollout names the waiting Pod, but it is the holder that never ends.
  const problem = pods?.problems.find(
    ({ kind, pod }) =>
      kind === 'rollout-deadlock' ||
      holders.some(
        ({ podLock }) => podLock?.name === pod.name && podLock.namespace === pod.namespace,
      ),
  );
  return state === 'held' && problem ? problem.kind : lockState(view);
}

/** A paused job is shown as `paused` only after its current run has finished. */
export function scheduleState({ state, paused }: ScheduleView): string {
  return paused && state === 'idle' ? 'paused' : state;
}
