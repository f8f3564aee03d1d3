import type { LockView } from './views.ts';

export function isGroup({ holders }: Pick<LockView, 'holders'>): boolean {
  return holders.length > 0 && holders.every(({ member }) => member);
}
