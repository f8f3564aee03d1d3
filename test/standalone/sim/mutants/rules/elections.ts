import type { Rules } from '../mutant.ts';

export const elections: Rules = {
  'take-over-the-latest-version': {
    section: 'docs/protocol/primitives.md#elections',
    without:
      'Two candidates both take over, or one takes over from a leader that has just renewed.',
    file: 'src/primitives/election/campaign.ts',
    find: 'const outcome = await (lease ? api.replace(next, limits) : api.create(next, limits));',
    replace: `
      const latest = lease && (await api.get(lease.metadata.name));
      if (latest && latest.kind !== 'done') return latest;
      const { uid, resourceVersion } = latest?.body.metadata ?? {};
      const forced = { ...next, metadata: { ...next.metadata, uid, resourceVersion } };
      const outcome = await (lease ? api.replace(forced, limits) : api.create(next, limits));
    `,
    shownBy: { program: 'election' },
  },
  'transitions-not-counted': {
    section: 'docs/protocol/primitives.md#elections',
    without:
      'A request to resign, which names a term by the count, ends a later term of the same leader.',
    file: 'src/protocol/election-lease.ts',
    find: 'leaseTransitions: (lease.spec?.leaseTransitions ?? 0) + 1',
    replace: 'leaseTransitions: lease.spec?.leaseTransitions ?? 0',
    shownBy: { scenario: 'elections', seeds: [1, 40] },
  },
  'candidate-does-not-wait': {
    section: 'docs/protocol/primitives.md#elections',
    without: 'A candidate takes over while the leader lives.',
    file: 'src/primitives/election/campaign.ts',
    find: 'since + Math.max(stated, leaseDuration)',
    replace: 'since',
    shownBy: { scenario: 'elections', seeds: [1, 40], breaks: ['overlap'] },
  },
  'candidate-waits-for-half': {
    section: 'docs/protocol/primitives.md#elections',
    without: 'A candidate takes over while a leader that is cut off still relies on its term.',
    file: 'src/primitives/election/campaign.ts',
    find: 'since + Math.max(stated, leaseDuration)',
    replace: 'since + Math.max(stated, leaseDuration) / 2',
    shownBy: { scenario: 'elections', seeds: [1, 40], breaks: ['overlap'] },
  },
  'term-recognised-by-identity': {
    section: 'docs/protocol/primitives.md#elections',
    without:
      'A candidate finds its identity in the Lease from a term that it has lost, and leads although others may take over.',
    file: 'src/primitives/election/campaign.ts',
    find: "this.#unconfirmedWrites.get(lease?.spec?.acquireTime ?? '')",
    replace:
      "this.#unconfirmedWrites.get(lease?.spec?.acquireTime ?? '') ?? context.deps.clock.now()",
    shownBy: { scenario: 'elections', seeds: [1, 40] },
  },
  'term-without-margin': {
    section: 'docs/protocol/primitives.md#elections',
    without:
      'A leader whose clock is slow leads for a `leaseDuration` by that clock, and the next one begins earlier.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'margin: leaseDuration - renewDeadline',
    replace: 'margin: 0',
    shownBy: { scenario: 'elections', seeds: [28, 88], breaks: ['overlap'] },
  },
  'resigned-term-goes-on': {
    section: 'docs/protocol/primitives.md#elections',
    without:
      'A leader keeps relying on its term until the response to its release, although the release may already be stored.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'await this.end();',
    replace: '',
    also: [
      {
        find: 'if (outcome) this.#endAnnouncement();',
        replace: `
          await this.end();
          if (outcome) this.#endAnnouncement();
        `,
      },
    ],
    shownBy: { scenario: 'elections', seeds: [1, 40], breaks: ['overlap'] },
  },
};
