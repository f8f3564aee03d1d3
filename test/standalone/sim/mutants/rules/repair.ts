import type { Rules } from '../mutant.ts';

export const repair: Rules = {
  'resign-another-term': {
    rule: 'a compare-and-swap on what the person saw. After a conflict, the command retries only if its target',
    without: 'The leader has changed meanwhile, and the new one is asked or forced to resign.',
    file: 'src/admin/commands/resign/resign.ts',
    find: `
      termOf(lease) === termOf(shown) &&
      lease.spec?.acquireTime === shown.spec?.acquireTime
    `,
    replace: 'true',
    shownBy: { test: 'test/standalone/repair/resign.test.ts' },
  },
  'resized-whatever-is-shown': {
    rule: 'a compare-and-swap on what the person saw / sets or removes `leasehold.dev/permits`',
    without:
      'Two people change the number of permits. The second one undoes the change of the first without seeing it.',
    file: 'src/primitives/lock/resize.ts',
    find: '!isSameResizing(record?.resized, snapshot.record?.resized)',
    replace: 'false',
    shownBy: { test: 'test/standalone/repair/resize.test.ts' },
  },
  'revoke-what-has-renewed': {
    rule: 'a compare-and-swap on what the person saw. After a conflict, the command retries only if its target',
    without:
      'A person sees a dead session, which then renews. It is revoked while its owner holds locks.',
    file: 'src/session/revoke.ts',
    find: 'alive || heartbeat(lease, uid) === shown',
    replace: 'true',
    shownBy: { test: 'test/standalone/repair/revoke.test.ts' },
  },
  'force-takes-whoever-holds': {
    rule: "settles with that holder's entry leaving",
    without: 'The holder has released meanwhile, and the next one loses the lock.',
    file: 'src/admin/repair/release-by-force.ts',
    find: '!holderIds(record).includes(holder.id)',
    replace: 'holderIds(record).length === 0',
    also: [
      {
        find: 'withoutHolder(record, holder.id, isDead)',
        replace: 'withoutHolder(record, holderIds(record)[0] ?? holder.id, isDead)',
      },
    ],
    shownBy: { test: 'test/standalone/repair/release-by-force.test.ts' },
  },
  'grant-is-not-looked-at': {
    rule: 'A holder that watches the lock notices at once',
    without:
      'The lock is released by force before the holder has seen its grant. Two processes hold it until the next event.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'soon(this.#checkRecord);',
    replace: '',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'holder-ignores-record': {
    rule: 'A holder that watches the lock notices at once',
    without:
      'The lock is deleted or released by force, and the holder keeps working until its own release.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'if (view.version >= this.#seenInVersion) this.#lose(REMOVED);',
    replace: 'if (true) return;',
    shownBy: { test: 'test/standalone/repair/release-by-force.test.ts' },
  },
  'force-does-not-tell': {
    rule: 'others learn it by a challenge at their next renewal',
    without: 'A holder that does not watch its lock keeps working until its own release.',
    file: 'src/admin/repair/release-by-force.ts',
    find: '[CHALLENGE_ANNOTATION]: attempt',
    replace: "[CHALLENGE_ANNOTATION]: ''",
    shownBy: { test: 'test/standalone/repair/release-by-force.test.ts' },
  },
};
