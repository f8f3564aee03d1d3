import type { Rules } from '../mutant.ts';

export const sessions: Rules = {
  'candidate-trusts-renew-time': {
    rule: 'Clients never compare clocks of different machines',
    without: "If a live leader's wall clock is behind, its last renewal looks expired.",
    file: 'src/primitives/election/campaign.ts',
    find: 'const since = this.#observation.update(lease, this.#now);',
    replace: `
      const seen = this.#observation.update(lease, this.#now);
      const { clock } = this.#candidate.context.deps;
      const age = clock.wall() - Date.parse(lease.spec?.renewTime ?? '');
      const since = Math.min(seen, this.#now - (Number.isNaN(age) ? 0 : age));
    `,
    shownBy: { scenario: 'elections', seeds: [1, 40], breaks: ['overlap'] },
  },
  'death-by-renew-time': {
    rule: 'Clients never compare clocks of different machines',
    without: "If the wall clock of a session's owner is behind, its last renewal looks expired.",
    file: 'src/session/liveness/watched-session.ts',
    find: 'this.#observation.observe(heartbeat(lease, this.uid), this.#deps.clock.now());',
    replace: `
      const { clock } = this.#deps;
      const renewedAt = Date.parse(lease?.spec?.renewTime ?? '');
      const age = Number.isNaN(renewedAt) ? 0 : Math.max(0, clock.wall() - renewedAt);
      this.#observation.observe(heartbeat(lease, this.uid), clock.now() - age);
    `,
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'blank-session-begun': {
    rule: 'If the response was lost and the session is found revoked, the process creates another one',
    without:
      'A session is revoked before its process has confirmed it. The process keeps renewing it while others treat it as dead, so a lock has two holders.',
    file: 'src/session/sessions.ts',
    find: 'isSessionRevoked(confirmed.body)',
    replace: 'false',
    shownBy: { test: 'test/standalone/locks/writes-in-doubt.test.ts' },
  },
  'session-valid-from-retry': {
    rule: 'If only a read confirms the Lease, validity counts from the first CREATE with an unknown outcome',
    without:
      'An earlier CREATE has stored the session, so others may revoke it while its owner still relies on it.',
    file: 'src/session/session-creation.ts',
    find: 'this.#inDoubtSince ??= sentAt;',
    replace: 'this.#inDoubtSince = sentAt;',
    shownBy: { test: 'test/standalone/sessions/new-session.test.ts' },
  },
  'renewal-without-version': {
    rule: 'The process sends a PUT with `uid`, `resourceVersion`',
    without:
      'The owner of a revoked session gets no conflict, so it does not notice the revocation, and holds its locks beside the next holders.',
    file: 'src/session/keep-alive.ts',
    find: 'const outcome = await this.#api.replace(',
    replace: `
      const patch = ({ metadata: { name, uid, annotations = {} } }, limits) => {
        const own = Object.entries(annotations).filter(([key]) => key.startsWith('leasehold.dev/'));
        const change = { metadata: { uid, annotations: Object.fromEntries(own) }, spec: { renewTime } };
        return this.#api.patch(name, change, limits);
      };
      const outcome = await patch(
    `,
    shownBy: { test: 'test/standalone/supervisor/supervisor.test.ts' },
  },
  'rests-while-needed': {
    rule: 'An idle session, which holds and awaits no lock, is deleted',
    without:
      'A session ends while its process holds a lock. Others take the lock, and both hold it until the first one finds out.',
    file: 'src/session/sessions.ts',
    find: `
      while (!session.idle || session.attempts !== before || this.#keepers > 0);
      this.#current = undefined;
      this.#retire(session);
    `,
    replace: `
      while (session.attempts !== before);
      this.#current = undefined;
      void this.#cleanup.remove(session);
    `,
    shownBy: { scenario: 'rests', seeds: [1, 10] },
  },
  'renewal-changes-nothing': {
    rule: 'and a new `renewTime`',
    without: 'The server stores nothing. Others see no renewal, and revoke a living session.',
    file: 'src/session/keep-alive.ts',
    find: 'return renewTime;',
    replace: 'return this.#lease.spec?.renewTime ?? renewTime;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'renew-time-repeats': {
    rule: 'the process sends that value plus 1 µs',
    without:
      'If the date stands still, an observer reads the same value a TTL apart, and revokes a live session.',
    file: 'src/session/keep-alive.ts',
    find: 'this.#lastRenewTime = renewTime;',
    replace: '',
    shownBy: { test: 'test/standalone/sessions/frozen-date.test.ts' },
  },
  'renew-time-ignores-corrections': {
    rule: 'It follows a larger correction of the date',
    without:
      'After a clock is corrected, renewals keep the wrong time, and the operator cannot prove a death.',
    file: 'src/protocol/renew-time.ts',
    find: '&& last < microTime(wall + MIN_CORRECTION_MS)',
    replace: '',
    shownBy: { test: 'test/standalone/sessions/frozen-date.test.ts' },
  },
  'blank-session-renewed': {
    rule: 'if `uid` and holder are still its own / With an empty `holderIdentity` the session is dead, for every process and for all of its locks',
    without:
      'The owner of a revoked session renews the new version and goes on, although others have its locks.',
    file: 'src/session/session.ts',
    find: 'read.spec?.holderIdentity === holder',
    replace: 'true',
    shownBy: { test: 'test/standalone/repair/revoke.test.ts' },
  },
  'renewal-ignores-uid': {
    rule: 'if `uid` and holder are still its own, it renews the new version',
    without:
      'The session is deleted and recreated with the same name. The process treats the new Lease as its own, but others treat the session as missing.',
    file: 'src/session/keep-alive.ts',
    find: 'lease.metadata.uid !== this.#lease.metadata.uid',
    replace: 'false',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'lost-renewal-from-lookup': {
    rule: 'the renewal counts, from when it was sent',
    without:
      'The validity of a renewal that was stored long ago is measured from when the process discovers it.',
    file: 'src/session/keep-alive.ts',
    find: 'this.#succeeded(lease, storedAt)',
    replace: 'this.#succeeded(lease, this.#clock.now())',
    shownBy: { test: 'test/standalone/sessions/loss.test.ts' },
  },
  'no-margin': {
    rule: 'The process relies on the session until `sentAt` + 80 % of the TTL',
    without: 'A process whose clock is slow relies on its session for longer than others wait.',
    file: 'src/protocol/validity.ts',
    find: 'export const MARGIN = 0.2;',
    replace: 'export const MARGIN = 0;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'validity-from-answer': {
    rule: '`sentAt` is its monotonic clock just before it sent the last successful renewal',
    without:
      'After a response that took longer than the margin, the session is valid for longer than others wait.',
    file: 'src/session/keep-alive.ts',
    find: 'this.#succeeded(outcome.body, sentAt)',
    replace: 'this.#succeeded(outcome.body, this.#clock.now())',
    shownBy: { test: 'test/standalone/sessions/loss.test.ts' },
  },
  'validity-by-timer': {
    rule: 'The process reads the clock at each use of the session',
    without: 'A process that was stopped relies on its session until its timers have fired.',
    file: 'src/session/keep-alive.ts',
    find: `
      this.#checkExpiry();
      return this.#state === 'kept';
    `,
    replace: "return this.#state === 'kept';",
    shownBy: { scenario: 'locks', seeds: [1, 40], breaks: ['overlap'] },
  },
  'validity-by-wall-clock': {
    rule: 'Setting the wall clock has no effect',
    without: 'If the wall clock is set back, the session is valid for longer than others wait.',
    file: 'src/session/keep-alive.ts',
    find: 'this.#clock = deps.clock;',
    replace: `
      this.#clock = deps.clock;
      this.wallAtZero = deps.clock.wall() - deps.clock.now();
    `,
    also: [
      {
        find: 'this.#clock.now() >= this.#validUntil',
        replace: 'this.#clock.wall() - this.wallAtZero >= this.#validUntil',
      },
    ],
    shownBy: { scenario: 'locks', seeds: [19, 218] },
  },
  'lost-lock-released-under-work': {
    rule: 'each when its work has stopped',
    without: "Others get the lock while the previous holder's work is still stopping.",
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'super.lost(reason, loss);',
    replace: `
      super.lost(reason, loss);
      void this.removeIfSessionDeleted();
    `,
    shownBy: { test: 'test/standalone/sessions/deleted-session.test.ts' },
  },
  'lost-lock-released-by-its-caller': {
    rule: 'releases the locks held by `run`',
    without:
      'A caller releases a lost lock immediately, and others get it while the work is still stopping.',
    file: 'src/primitives/lock/cohort.ts',
    find: 'hold.work.isOver && !this.#isClosed',
    replace: '!this.#isClosed',
    shownBy: { test: 'test/standalone/sessions/deleted-session.test.ts' },
  },
  'expired-session-ended-at-close': {
    rule: 'The owner ends an expired session only after the full TTL, or when it closes and all its work has ended',
    without:
      'A process shuts down when it loses a lock, and others get the lock while its work is still stopping.',
    file: 'src/session/session-cleanup.ts',
    find: 'this.#closing : this.#drained',
    replace: 'this.#closing : this.#closing',
    shownBy: { test: 'test/standalone/lock-server/grace-period.test.ts' },
  },
  'holder-believes-a-stale-watch': {
    rule: 'It then reads the Lease before it considers the lock lost',
    without:
      'A holder abandons an entry that still exists, and others get the lock while its work is still stopping.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'view.version >= this.#seenInVersion',
    replace: 'true',
    shownBy: { test: 'test/standalone/lock-server/grace-period.test.ts' },
  },
  'lost-session-renewed': {
    rule: 'A session is lost when its validity has ended / The owner never renews a lost session',
    without:
      'The process has given up its attempts, but their entries stay in the records, and their session lives.',
    file: 'src/session/keep-alive.ts',
    find: "return this.#state === 'kept';",
    replace: "return this.#state === 'kept' && this.#clock.now() < this.#validUntil;",
    also: [
      { find: 'return this.valid;', replace: "return this.#state === 'kept';" },
      {
        find: `
          #checkExpiry(): void {
            if (this.#state === 'kept' && this.#clock.now() >= this.#validUntil) {
        `,
        replace: `
          #isTold = false;
          #checkExpiry(): void {
            if (!this.#isTold && this.#state === 'kept' && this.#clock.now() >= this.#validUntil) {
              this.#isTold = true;
        `,
      },
      {
        find: "this.#lose({ reason: 'expired',",
        replace: "this.#owner.onLost({ reason: 'expired',",
      },
    ],
    shownBy: { test: 'test/standalone/sessions/loss.test.ts' },
  },
};
