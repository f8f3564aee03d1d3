import { durationText } from '../../util/text.ts';
import type { ObservedEntry } from '../locks/observed-lock.ts';

/** What a viewer knows about the life of a holder. */
export type HolderEvidence = Pick<ObservedEntry, 'state' | 'restart' | 'renewedAt' | 'sessionTtl'>;

/** Says whether a process lives, and why. The text follows the holder's name. */
export function verdictText({ state, restart, renewedAt }: HolderEvidence, now: number): string {
  const renewal =
    renewedAt === undefined
      ? 'it never renewed'
      : `it last renewed ${durationText(Math.max(0, now - renewedAt) / 1_000)} ago`;
  switch (state) {
    case 'live':
      return `is alive: ${renewal}`;
    case 'silent':
    case 'overdue':
      return `has probably ended: ${renewal}`;
    case 'restarted':
      return `has ${restart === 'proven' ? '' : 'probably '}ended: its container was restarted`;
    case 'revoked':
      return 'counts as dead: its session was revoked';
    case 'missing':
      return 'counts as dead: its session is missing';
    case 'abandoned':
      return 'has abandoned that lock request';
  }
}
