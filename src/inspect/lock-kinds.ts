import { holderOf } from '../diagnosis/holder/holder.ts';
import type { LockView } from './views.ts';

/** Whether reservations are the only holders of the lock. */
export function isReserved({ state, holders }: LockView): boolean {
  return state === 'held' && holders.every((view) => holderOf(view).kind === 'reservation');
}

export function isGroup({ holders }: Pick<LockView, 'holders'>): boolean {
  return holders.length > 0 && holders.every(({ member }) => member);
}
