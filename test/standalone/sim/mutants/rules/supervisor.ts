import type { Rules } from '../mutant.ts';

export const supervisor: Rules = {
  'supervisor-drops-others': {
    rule: "settles these locks with the child's entries as dead",
    without: 'If the lock has passed to another process meanwhile, the supervisor takes it away.',
    file: 'src/supervisor/reclaim.ts',
    find: 'const isOwnEntry = belongsTo(session);',
    replace: 'const isOwnEntry = (_: Entry): boolean => true;',
    shownBy: { scenario: 'supervisor', seeds: [1, 40] },
  },
  'supervisor-writes-the-latest-version': {
    rule: "settles these locks with the child's entries as dead, by compare-and-swap",
    without:
      'A cache still shows the dead process as the holder, and the supervisor undoes later grants.',
    file: 'src/session/revoke.ts',
    find: 'write: async () => (await writeRecord(casContext, record, settlement, fieldManager)).outcome,',
    replace: `
      write: async () => {
        const read = await casContext.api.get(lease.metadata.name);
        if (read.kind !== 'done') return read;
        const { uid, resourceVersion } = read.body.metadata;
        const metadata = { ...lease.metadata, uid, resourceVersion };
        const latest = { ...record, lease: { ...lease, metadata } };
        return (await writeRecord(casContext, latest, settlement, fieldManager)).outcome;
      },
    `,
    shownBy: { scenario: 'supervisor', seeds: [1, 40], breaks: ['dropped'] },
  },
  'supervisor-leaves-the-session': {
    rule: 'revokes each session by a merge patch with the `uid` and no `resourceVersion`',
    without:
      'A late renewal or CREATE of the dead process names a session that counts as living for a TTL.',
    file: 'src/supervisor/reclaim.ts',
    find: "spec: { holderIdentity: '', renewTime: microTime(clock.wall()) }",
    replace: 'spec: { renewTime: microTime(clock.wall()) }',
    shownBy: { test: 'test/standalone/supervisor/supervisor.test.ts' },
  },
  'supervisor-does-not-look-again': {
    rule: 'reads the locks again, for attempts that it has not found',
    without:
      'A CREATE that arrives at the moment of the death holds the lock until a waiter finds the revoked session.',
    file: 'src/supervisor/reclaim.ts',
    find: 'missed.length > 0',
    replace: 'false',
    shownBy: { test: 'test/standalone/supervisor/supervisor.test.ts' },
  },
  'supervisor-deletes-too-early': {
    rule: 'deletes the sessions if it has found all attempts / Otherwise they stay revoked',
    without:
      'A CREATE that arrives later still names a missing session, which proves nothing for a TTL.',
    file: 'src/supervisor/reclaim.ts',
    find: 'revokedLease && !isNeeded',
    replace: 'revokedLease',
    shownBy: { test: 'test/standalone/supervisor/supervisor.test.ts' },
  },
  'supervisor-gives-up-any-term': {
    rule: "It also releases the child's term of an election, by `holderIdentity` and `acquireTime`",
    without:
      'If another leader has taken the Lease meanwhile, the supervisor releases it, and a third candidate leads at the same time.',
    file: 'src/supervisor/reclaim.ts',
    find: 'spec?.holderIdentity === identity && spec.acquireTime === acquireTime',
    replace: 'Boolean(spec?.holderIdentity)',
    shownBy: { scenario: 'supervisor', seeds: [1, 40], breaks: ['overlap'] },
  },
  'supervisor-of-a-wrapper': {
    rule: 'The child must be direct, in the same process id namespace: the end of a wrapper proves nothing',
    without: 'When npm or a shell ends, others get the locks of the application that lives on.',
    file: 'src/supervisor/announcements.ts',
    find: 'announced.pid === child && announced.parent === process.pid',
    replace: '(announced.pid === child || announced.parent === child)',
    shownBy: { test: 'test/standalone/supervisor/announcements.test.ts' },
  },
};
