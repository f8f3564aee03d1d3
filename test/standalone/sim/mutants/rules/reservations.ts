import type { Rules } from '../mutant.ts';

export const reservations: Rules = {
  'reservation-expires': {
    section: 'docs/protocol/locks.md#reserve',
    without: 'A waiter revokes the session after its TTL, while the owner relies on the lock.',
    file: 'src/protocol/reservation.ts',
    find: 'leaseDurationSeconds: NEVER_EXPIRES,',
    replace: '',
    // Otherwise `reserve` notices the short TTL in the response, and fails.
    also: [{ find: 'session.spec?.holderIdentity && !isEndless(session)', replace: 'false' }],
    shownBy: { scenario: 'reservations', seeds: [1, 5], breaks: ['overlap', 'fence'] },
  },
  'each-run-converts': {
    section: 'docs/protocol/locks.md#reserve',
    without: 'One owner keeps several permits.',
    file: 'src/admin/commands/reserve/reserve.ts',
    find: 'earlier.length === 0',
    replace: 'true',
    shownBy: { scenario: 'reservations', seeds: [1, 12], breaks: ['two-holders', 'fence'] },
  },
};
