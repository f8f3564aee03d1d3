import type { Rules } from '../mutant.ts';

export const supervisor: Rules = {
  'supervisor-drops-others': {
    section: 'docs/protocol/sessions.md#recovery-by-a-supervisor',
    without: 'If the lock has passed to another process meanwhile, the supervisor takes it away.',
    file: 'src/supervisor/reclaim.ts',
    find: 'const isOwnEntry = belongsTo(session);',
    replace: 'const isOwnEntry = (_: Entry): boolean => true;',
    shownBy: { scenario: 'supervisor', seeds: [1, 40] },
  },
  'supervisor-writes-the-latest-version': {
    section: 'docs/protocol/sessions.md#recovery-by-a-supervisor',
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
  'supervisor-gives-up-any-term': {
    section: 'docs/protocol/sessions.md#recovery-by-a-supervisor',
    without:
      'If another leader has taken the Lease meanwhile, the supervisor releases it, and a third candidate leads at the same time.',
    file: 'src/supervisor/reclaim.ts',
    find: 'spec?.holderIdentity === identity && spec.acquireTime === acquireTime',
    replace: 'Boolean(spec?.holderIdentity)',
    shownBy: { scenario: 'supervisor', seeds: [1, 40], breaks: ['overlap'] },
  },
};
