import type { Rules } from '../mutant.ts';

export const elections: Rules = {
  'election-takes-what-is-none': {
    rule: 'but never a Lease with a `leasehold.dev/role`',
    without:
      "An election with the name of a counter mistakes the counter's Lease for a free one, and writes a leader into it.",
    file: 'src/protocol/election-lease.ts',
    find: 'role === undefined',
    replace: "role !== 'session'",
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'resign-whoever-leads': {
    rule: "nor another's `holderIdentity`",
    without:
      'A delayed resignation clears the Lease of the next leader, and a third candidate leads at the same time.',
    file: 'src/primitives/election/term-lease.ts',
    find: "if (!this.#isMine(lease)) return { result: 'released' };",
    replace: "if (!lease.spec?.holderIdentity) return { result: 'released' };",
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'take-over-the-latest-version': {
    rule: 'or takes it by compare-and-swap',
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
    rule: 'takes it by compare-and-swap with `leaseTransitions` + 1',
    without:
      'A request to resign, which names a term by the count, ends a later term of the same leader.',
    file: 'src/protocol/election-lease.ts',
    find: 'leaseTransitions: (lease.spec?.leaseTransitions ?? 0) + 1',
    replace: 'leaseTransitions: lease.spec?.leaseTransitions ?? 0',
    shownBy: { scenario: 'elections', seeds: [1, 40] },
  },
  'deleted-term-is-forgotten': {
    rule: 'a candidate that saw that leader waits for a `leaseDuration` from then',
    without:
      'After a GitOps prune, a candidate leads before the old leader has noticed the deletion.',
    file: 'src/primitives/election/campaign.ts',
    find: 'freeAt, deletedTermEndsAt, ',
    replace: 'freeAt, ',
    shownBy: { test: 'test/standalone/elections/deleted-lease.test.ts' },
  },
  'end-notice-ignored': {
    rule: 'A candidate stops waiting for exactly that term',
    without: 'Nobody leads for a TTL after the leader has closed.',
    file: 'src/primitives/election/deleted-term.ts',
    find: '|| hasEnded',
    replace: '',
    shownBy: { test: 'test/standalone/elections/deleted-lease.test.ts' },
  },
  'end-notice-of-any-term': {
    rule: 'A candidate stops waiting for exactly that term',
    without: 'A late or restored notice lets a candidate lead beside a later term.',
    file: 'src/primitives/election/deleted-term.ts',
    find: '&& last.since === since',
    replace: '',
    shownBy: { test: 'test/standalone/elections/deleted-lease.test.ts' },
  },
  'end-notice-while-working': {
    rule: 'only when the work of `run` has ended',
    without: 'A candidate leads while the caller of acquire() still works.',
    file: 'src/primitives/election/term.ts',
    find: 'this.#isInCallback && this.#clock.now()',
    replace: 'this.#clock.now()',
    shownBy: { test: 'test/standalone/elections/deleted-lease.test.ts' },
  },
  'end-notice-before-responses-expire': {
    rule: 'only when the work of `run` has ended',
    without: 'A candidate leads while a program relies on the last response of its sidecar.',
    file: 'src/sidecar/leader-server.ts',
    find: 'if (this.#responsesValidForMs > 0)',
    replace: 'if (false)',
    shownBy: { test: 'test/standalone/elections/deleted-lease.test.ts' },
  },
  'end-notice-over-a-leader': {
    rule: 'or into a free Lease that has replaced its own',
    without: 'The notice releases the term of another leader.',
    file: 'src/primitives/election/end-notice.ts',
    find: 'isElection && isFree(lease)',
    replace: 'isElection',
    shownBy: { test: 'test/standalone/elections/deleted-lease.test.ts' },
  },
  'candidate-does-not-wait': {
    rule: 'after it has seen no renewal for the longer `leaseDuration`',
    without: 'A candidate takes over while the leader lives.',
    file: 'src/primitives/election/campaign.ts',
    find: 'since + Math.max(stated, leaseDuration)',
    replace: 'since',
    shownBy: { scenario: 'elections', seeds: [1, 40], breaks: ['overlap'] },
  },
  'candidate-waits-for-half': {
    rule: 'after it has seen no renewal for the longer `leaseDuration`',
    without: 'A candidate takes over while a leader that is cut off still relies on its term.',
    file: 'src/primitives/election/campaign.ts',
    find: 'since + Math.max(stated, leaseDuration)',
    replace: 'since + Math.max(stated, leaseDuration) / 2',
    shownBy: { scenario: 'elections', seeds: [1, 40], breaks: ['overlap'] },
  },
  'leader-seen-by-resource-version': {
    rule: 'after it has seen no renewal for the longer `leaseDuration`',
    without: 'If the Lease of a dead leader is labeled repeatedly, no candidate takes over.',
    file: 'src/primitives/election/observe.ts',
    find: "${renewTime ?? ''}`",
    replace: "${renewTime ?? ''} ${lease.metadata.resourceVersion ?? ''}`",
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'new-term-is-no-renewal': {
    rule: 'A change of `leaseTransitions` counts as a renewal',
    without:
      "If the leader's date stands still, a candidate mistakes its new term for an old one that was never renewed.",
    file: 'src/primitives/election/observe.ts',
    find: '${String(leaseTransitions)}',
    replace: '',
    shownBy: { test: 'test/standalone/sessions/frozen-date.test.ts' },
  },
  'candidate-trusts-stated-duration': {
    rule: 'the longer `leaseDuration`, its own or the stated one',
    without:
      "Somebody shortens the duration in a living leader's Lease, and a candidate takes over while it leads.",
    file: 'src/primitives/election/campaign.ts',
    find: 'since + Math.max(stated, leaseDuration)',
    replace: 'since + (stated || leaseDuration)',
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'lost-take-over-from-sight': {
    rule: 'relies on its term until `sentAt` + `renewDeadline`',
    without:
      'The validity of a term that was won long ago is measured from when the candidate discovers it.',
    file: 'src/primitives/election/campaign.ts',
    find: 'isOver ? undefined : { lease, sentAt }',
    replace: '{ lease, sentAt: context.deps.clock.now() }',
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'term-recognised-by-identity': {
    rule: 'relies on its term until `sentAt` + `renewDeadline`',
    without:
      'A candidate finds its identity in the Lease from a term that it has lost, and leads although others may take over.',
    file: 'src/primitives/election/campaign.ts',
    find: "this.#unconfirmedWrites.get(lease?.spec?.acquireTime ?? '')",
    replace:
      "this.#unconfirmedWrites.get(lease?.spec?.acquireTime ?? '') ?? context.deps.clock.now()",
    shownBy: { scenario: 'elections', seeds: [1, 40] },
  },
  'term-without-margin': {
    rule: 'relies on its term until `sentAt` + `renewDeadline`',
    without:
      'A leader whose clock is slow leads for a `leaseDuration` by that clock, and the next one begins earlier.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'margin: leaseDuration - renewDeadline',
    replace: 'margin: 0',
    shownBy: { scenario: 'elections', seeds: [28, 88], breaks: ['overlap'] },
  },
  'unsafe-times-accepted': {
    rule: '`leaseDuration` > `renewDeadline` > 1.2 × `retryPeriod` is enforced',
    without: 'A leader keeps leading after another candidate may have taken over.',
    file: 'src/primitives/election/options.ts',
    find: 'if (leaseDuration <= renewDeadline)',
    replace: 'if (false)',
    shownBy: { test: 'test/standalone/client/names-durations-and-errors.test.ts' },
  },
  'term-ignores-acquire-time': {
    rule: 'The leader knows its term by `uid`, `holderIdentity` and `acquireTime`',
    without: 'A stopped process and its successor with the same identity renew the same term.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'isMine: (read) => this.#isMine(read)',
    replace: 'isMine: (read) => read.spec?.holderIdentity === settings.identity',
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'term-ignores-holder': {
    rule: 'The leader knows its term by `uid`, `holderIdentity` and `acquireTime`',
    without: 'A leader whose Lease was taken over renews that of its successor, and both lead.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'isMine: (read) => this.#isMine(read) &&',
    replace: 'isMine: (read) =>',
    shownBy: { test: 'test/standalone/elections/election.test.ts' },
  },
  'resigned-term-goes-on': {
    rule: '`holderIdentity` becomes empty, `leaseDurationSeconds` becomes 1',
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
  'former-leader-by-name': {
    rule: 'a former leader counts the `leaseDuration` from when it sent its last renewal / two processes may share an identity by mistake',
    without:
      'A former leader takes over at once from another process with its identity, which still leads.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'sentAt === undefined || resignRequest(lease)',
    replace: 'lease.spec?.holderIdentity !== this.#candidate.settings.identity',
    shownBy: { test: 'test/standalone/elections/former-leader.test.ts' },
  },
  'request-to-resign-ignored': {
    rule: 'At its next renewal the leader stops its work',
    without: 'A leader ignores requests to resign.',
    file: 'src/primitives/election/term-lease.ts',
    find: 'if (request) owner.onRequest(request);',
    replace: '',
    shownBy: { test: 'test/standalone/repair/resign.test.ts' },
  },
  'resigned-before-its-work-ends': {
    rule: 'renews until that has ended, and releases the Lease',
    without: 'The work of a leader that resigns continues while the next one leads.',
    file: 'src/primitives/election/term.ts',
    find: `
      await this.#scope.ended();
      await this.resign();
    `,
    replace: 'await this.resign();',
    shownBy: { test: 'test/standalone/repair/resign.test.ts' },
  },
  'any-request-to-resign': {
    rule: 'A request for another term does not count',
    without: 'A resign request for the previous leader ends the current term.',
    file: 'src/protocol/election-lease.ts',
    find: 'annotations[RESIGN_ANNOTATION] !== termOf(lease)',
    replace: 'annotations[RESIGN_ANNOTATION] === undefined',
    shownBy: { test: 'test/standalone/repair/resign.test.ts' },
  },
  'value-of-whoever-led': {
    rule: 'count only if `leasehold.dev/term` names the present term',
    without: "Clients mistake a former leader's published value for that of the current leader.",
    file: 'src/protocol/election-lease.ts',
    find: '|| annotations[TERM_ANNOTATION] !== exactTermOf(lease)',
    replace: '',
    shownBy: { test: 'test/standalone/elections/published-value.test.ts' },
  },
  'better-candidate-does-not-ask': {
    rule: 'A candidate asks a leader of lower priority to resign',
    without: 'A candidate whose priority is only slightly higher never leads.',
    file: 'src/primitives/election/preemption.ts',
    find: 'priority >= this.#self.priority',
    replace: 'priority > this.#self.priority - 2',
    shownBy: { test: 'test/standalone/elections/priorities.test.ts' },
  },
  'preempts-at-once': {
    rule: 'after `preemptAfter`. For that whole time, the term must have been the same',
    without: 'The leader changes whenever a better candidate appears for a moment.',
    file: 'src/primitives/election/preemption.ts',
    find: 'Math.max(this.#since, mayLeadFrom) + this.#settings.preemptAfter',
    replace: 'mayLeadFrom',
    shownBy: { test: 'test/standalone/elections/priorities.test.ts' },
  },
  'leader-without-a-priority-is-asked': {
    rule: 'It does not ask a leader without a priority',
    without:
      'Candidates repeatedly send resign requests to a leader from another library, which ignores them.',
    file: 'src/primitives/election/preemption.ts',
    find: 'priority === undefined ||',
    replace: 'priority !== undefined &&',
    shownBy: { test: 'test/standalone/elections/priorities.test.ts' },
  },
  'leaves-it-to-a-better-one-for-ever': {
    rule: 'If a candidate of even higher priority is listed, it first waits for two `retryPeriod`',
    without: 'A listed candidate that cannot lead keeps all others from leading.',
    file: 'src/primitives/election/preemption.ts',
    find: '!this.#hasDeferred && (await this.#isHigherPriorityListed())',
    replace: 'await this.#isHigherPriorityListed()',
    shownBy: { test: 'test/standalone/elections/priorities.test.ts' },
  },
  'sick-candidate-leads': {
    rule: 'An unhealthy process does not take the Lease',
    without: 'An unhealthy candidate becomes the leader.',
    file: 'src/primitives/election/local-candidate.ts',
    find: 'this.#isChecked ? this.#healthySince : undefined',
    replace: 'this.#isChecked ? (this.#healthySince ?? this.#now) : undefined',
    shownBy: { test: 'test/standalone/elections/health-check.test.ts' },
  },
  'sick-leader-goes-on': {
    rule: 'If the work has not ended after a `renewDeadline`, the term is lost',
    without: 'A process that hangs leads for ever, although it knows that it is unhealthy.',
    file: 'src/primitives/election/term.ts',
    find: 'void this.lease.end();',
    replace: '',
    shownBy: { test: 'test/standalone/elections/health-check.test.ts' },
  },
};
