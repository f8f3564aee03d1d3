import type { EntryView, LockView } from '../../inspect/views.ts';
import { printable } from './text.ts';

/** Summarizes the holders of a lock: the session name if there is one holder, otherwise a count. */
export function holdersText(view: LockView): string {
  const { mode, permits, holders, unreadableHolders, holding = holders.length } = view;
  if (permits) {
    const { held, limit, resized } = permits;
    return `${String(held)} of ${counted(limit, 'permit')}${resized ? ' (resized)' : ''}`;
  }
  const [first, ...others] = holders.map(({ session }) => session || '?');
  if (first === undefined) return unreadableHolders.length > 0 ? '?' : '-';
  if (isGroup({ holders })) return counted(holders.length, 'member');
  if (mode === 'shared') return counted(holding, 'reader');
  return others.length === 0 ? first : `${first} +${String(others.length)}`;
}

export function isGroup({ holders }: Pick<LockView, 'holders'>): boolean {
  return holders.length > 0 && holders.every(({ member }) => member);
}

export function modeText({ mode, permits }: EntryView): string {
  return permits === null ? mode : counted(permits, 'permit');
}

export function metadataText({ metadata }: Pick<EntryView, 'metadata'>): string | undefined {
  return metadata === null ? undefined : printable(JSON.stringify(metadata));
}

export function counted(number: number, what: string): string {
  return `${String(number)} ${what}${number === 1 ? '' : 's'}`;
}
