import type { Rules } from '../mutant.ts';

export const death: Rules = {
  'blank-is-not-dead': {
    rule: 'Revoked: the session is dead',
    without: 'Waiters wait forever for a revoked session.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'isSessionRevoked(lease) && isSession(lease)',
    replace: 'false',
    shownBy: { test: 'test/standalone/sessions/death.test.ts' },
  },
  'revoke-at-first-sight': {
    rule: "have not changed for a TTL on the observer's monotonic clock, since it first saw them",
    without: 'A waiter revokes a session immediately, while its owner relies on it.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'since + this.#ttl + spread',
    replace: 'since + spread',
    also: [
      {
        find: 'this.#deps.clock.now() - since < this.#ttl',
        replace: 'this.#deps.clock.now() < since',
      },
    ],
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'unseen-for-half-a-ttl': {
    rule: 'have not changed for a TTL',
    without:
      'A waiter revokes a session while its owner, which is cut off, still relies on the last renewal.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'since + this.#ttl + spread',
    replace: 'since + this.#ttl / 2 + spread',
    also: [
      {
        find: 'this.#deps.clock.now() - since < this.#ttl',
        replace: 'this.#deps.clock.now() - since < this.#ttl / 2',
      },
    ],
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'session-ttl-alone': {
    rule: 'The TTL is the larger one of entry and session',
    without:
      'Somebody shortens the duration in a living session. Others revoke it while its owner relies on it.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'Math.max(this.#longestTtl, statedTtl)',
    replace: 'statedTtl',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'death-by-resource-version': {
    rule: 'The `resourceVersion` does not count, as any label changes it',
    without: 'If a dead session is labeled repeatedly, its death is never detected.',
    file: 'src/protocol/session-lease.ts',
    find: "`${lease.spec?.holderIdentity ?? ''} ${lease.spec?.renewTime ?? ''}`",
    replace: "lease.metadata.resourceVersion ?? ''",
    shownBy: { test: 'test/standalone/sessions/death.test.ts' },
  },
  'revoke-without-version': {
    rule: 'it empties `holderIdentity` in that version by compare-and-swap, which fails if the owner has renewed',
    without:
      "The owner renews between the observer's read and the revocation. It relies on that renewal, but others count the session as dead.",
    file: 'src/session/liveness/watched-session.ts',
    find: 'this.#api.replace(revokedLease, { fieldManager: REVOKER.waiter })',
    replace: `
      this.#api.patch(
        this.name,
        { metadata: { uid: this.uid }, spec: { holderIdentity: '', renewTime: revokedLease.spec?.renewTime } },
        { fieldManager: REVOKER.waiter },
      )
    `,
    shownBy: { scenario: 'locks', seeds: [35, 95] },
  },
  'missing-is-dead': {
    rule: 'Missing, or with another `uid`: dead one TTL after a read has shown that',
    without:
      'The session of a live holder is deleted. The next waiter gets the lock immediately, although the first hold is still valid.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'if (lease?.metadata.uid === this.uid) {',
    replace: `
      if (this.#observation.seen === 'missing') {
        this.#die();
        return;
      }
      if (lease?.metadata.uid === this.uid) {
    `,
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'missing-without-a-read': {
    rule: 'dead one TTL after a read has shown that',
    without: 'A false watch event makes a live session count as dead while it cannot be read.',
    file: 'src/session/liveness/watched-session.ts',
    find: "read || this.#observation.seen !== 'missing'",
    replace: 'true',
    shownBy: { test: 'test/standalone/sessions/death.test.ts' },
  },
  'void-ignored': {
    rule: 'Abandoned: the session lists the attempt. Only that attempt is dead',
    without:
      'A delayed request adds the entry of a finished attempt, which blocks the lock as long as its process lives.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'return this.#abandoned.has(attempt);',
    replace: 'return this.#isDead() && this.#abandoned.has(attempt);',
    shownBy: { test: 'test/standalone/locks/writes-in-doubt.test.ts' },
  },
  'try-once-by-server-clock': {
    rule: "The server's clock is no proof, as API servers may have different clocks",
    without:
      'The clocks of two API servers differ by a minute. A process that stops for half a TTL is revoked while it relies on its session.',
    file: 'src/session/liveness/watched-session.ts',
    find: `
      if (serverTime - renewedAt <= 2 * this.#ttl) return undefined;
      return this.#ttl - seenFor;
    `,
    replace: `
      if (serverTime - renewedAt <= 2 * this.#ttl) return undefined;
      return this.#ttl / 3 + this.#ttl / 10 - seenFor;
    `,
    shownBy: { scenario: 'locks', seeds: [170, 230] },
  },
  'lock-delay-ignored': {
    rule: "A holder's entry with `delay` stays for that long after a process first saw the death",
    without: 'The next holder starts while requests of the dead holder are still in flight.',
    file: 'src/session/liveness/death-detector.ts',
    find: 'this.#delayAfter(entry, session.deadFor) <= 0',
    replace: 'true',
    shownBy: { test: 'test/standalone/locks/lock-delay.test.ts' },
  },
  'stated-end-by-own-clock': {
    rule: "The lock-delay ends early when the API server's clock is 5 s past the stated end",
    without: 'A waiter whose wall clock is ahead takes a lock during its duration.',
    file: 'src/session/liveness/death-detector.ts',
    find: 'this.#api.serverTime().earliest',
    replace: 'this.#deps.clock.wall()',
    shownBy: { test: 'test/standalone/adapters/redlock-clocks.test.ts' },
  },
  'stated-end-not-confirmed': {
    rule: 'A holder relies on its lock for at most 500 ms beyond the stored end',
    without: 'The time that a caller has waited is missing from the protection of its lock.',
    file: 'src/adapters/redlock/stated-end.ts',
    find: 'publishersOf(held).every(isRight)',
    replace: 'true',
    shownBy: { test: 'test/standalone/adapters/redlock-faults.test.ts' },
  },
  'close-frees-expiring-lock': {
    rule: 'A client that is closed by a call leaves these entries',
    without: 'The next holder starts while work under a lock of the redlock adapter still runs.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'this.#outlivesClient = true;',
    replace: '',
    shownBy: { test: 'test/standalone/adapters/redlock-faults.test.ts' },
  },
  'extended-delay-ignored': {
    rule: "The entry's lock-delay is the larger of its two delays",
    without: 'A longer extension protects only for the first duration.',
    file: 'src/protocol/entry.ts',
    find: 'expiry?.lockDelay ?? 0',
    replace: '0',
    shownBy: { test: 'test/standalone/adapters/redlock-faults.test.ts' },
  },
  'revocation-ignores-lock-delay': {
    rule: 'A supervisor, or a person who revokes a session, leaves the entry to waiters',
    without: 'A person who revokes a session frees its locks before their lock-delay is over.',
    file: 'src/session/revoke.ts',
    find: 'lockDelayOf(entry) > 0',
    replace: 'lockDelayOf(entry) > 0 && entry.session !== revoked?.name',
    shownBy: { test: 'test/standalone/locks/lock-delay.test.ts' },
  },
  'supervisor-ignores-lock-delay': {
    rule: 'A supervisor, or a person who revokes a session, leaves the entry to waiters',
    without: 'The supervisor passes on the locks of its child before their lock-delay is over.',
    file: 'src/supervisor/reclaim.ts',
    find: 'isOwnEntry(entry) && lockDelayOf(entry) === 0',
    replace: 'isOwnEntry(entry)',
    shownBy: { test: 'test/standalone/locks/lock-delay.test.ts' },
  },
  'sighting-per-wait': {
    rule: 'A process remembers what it has seen of other sessions after its own wait has ended',
    without: 'Processes that always wait for less than a TTL never get the lock of a dead holder.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'readonly #observation = new Observation();',
    replace: '#observation = new Observation();',
    also: [
      {
        find: 'if (this.#followers === 0) this.stop();',
        replace: `
          if (this.#followers > 0) return;
          this.stop();
          this.#observation = new Observation();
        `,
      },
    ],
    shownBy: { test: 'test/standalone/locks/short-waits.test.ts' },
  },
  'close-leaves-dead-entry': {
    rule: 'and then removes its entry',
    without: 'Each new process counts the lock-delay again, so short waits never get the lock.',
    file: 'src/primitives/lock/recovery.ts',
    find: 'suspects.some(deaths.isDead)',
    replace: 'false',
    shownBy: { test: 'test/standalone/client/recovery-at-close.test.ts' },
  },
  'silence-without-read': {
    rule: 'A process reports silence only after a read has confirmed it',
    without: 'A waiter whose watch is dead reports that a live holder seems dead.',
    file: 'src/session/liveness/watched-session.ts',
    find: 'if (this.#view.synced) await this.#read(signal);',
    replace: 'this.#checkSilence(this.#view.state()?.lease, deps.clock.now(), undefined);',
    shownBy: { test: 'test/standalone/sessions/silent-waits.test.ts' },
  },
  'dead-for-good': {
    rule: 'It remembers a death until an hour after the lock-delay has ended; then the session is observed again',
    without:
      'An etcd restore revives the session of a live process. Other processes still treat it as dead, and drop every entry that it adds.',
    file: 'src/session/liveness/death-detector.ts',
    find: 'countedFor < FORGOTTEN_AFTER_MS',
    replace: 'true',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'holders-observed-only': {
    rule: 'Each waiter observes the holders, and the three waiting processes before it',
    without: 'Each dead waiter costs another TTL.',
    file: 'src/primitives/lock/wait-monitor.ts',
    find: 'const waiters = isStalled',
    replace: 'const waiters = false',
    shownBy: { test: 'test/standalone/sessions/many-deaths.test.ts' },
  },
  'nearest-waiters-observed-only': {
    rule: 'have not renewed for 1.3 renewal intervals, the waiter observes the whole queue',
    without: 'Many dead waiters in a row cost a second TTL.',
    file: 'src/primitives/lock/wait-monitor.ts',
    find: 'overdueInMs === 0',
    replace: 'nearest.every(deaths.isDead)',
    shownBy: { test: 'test/standalone/sessions/many-deaths.test.ts' },
  },
  'observation-waits-for-long-ttl': {
    rule: 'that delay is at most 3 s for observing other waiters',
    without: 'A waiter far back starts to observe up to a minute late.',
    file: 'src/primitives/lock/observed-entries.ts',
    find: 'Math.min(delay, MAX_WAITER_DELAY_MS)',
    replace: 'delay',
    shownBy: { test: 'test/standalone/sessions/many-deaths.test.ts' },
  },
  'outage-widens-observation': {
    rule: 'It does not do so if its own renewal is late too',
    without: 'In an outage, every waiter opens a watch for every other.',
    file: 'src/primitives/lock/wait-monitor.ts',
    find: '&& !this.#attempt.session.isRenewalLate',
    replace: '',
    shownBy: { test: 'test/standalone/sessions/many-deaths.test.ts' },
  },
  'revoke-any-lease': {
    rule: 'Nobody revokes a Lease without the role `session`',
    without:
      "If an entry names the Lease of an election as its session, waiters end the leader's term.",
    file: 'src/session/liveness/watched-session.ts',
    find: '!isSession(lease)',
    replace: 'false',
    shownBy: { test: 'test/standalone/locks/record.test.ts' },
  },
  'blank-session-is-left': {
    rule: 'The revoker deletes a revoked session',
    without: 'Each process that dies leaves a Lease.',
    file: 'src/session/liveness/death-detector.ts',
    find: 'void => this.#deleteLater(lease, keepFor)',
    replace: 'void => undefined',
    shownBy: { test: 'test/standalone/sessions/death.test.ts' },
  },
  'operator-revokes-without-the-crash-delay': {
    rule: 'The operator waits for the crash delay before it revokes a session',
    without: 'A request of the dead holder takes effect under its successor.',
    file: 'src/operator/controllers/sessions/session-controller.ts',
    find: 'if (delayMs > 0) await pause(clock, delayMs, signal);',
    replace: '',
    shownBy: { test: 'test/standalone/operator/crash-delay.test.ts' },
  },
  'operator-releases-without-the-crash-delay': {
    rule: 'It also waits for the crash delay before it releases a term',
    without: 'A request of the dead holder takes effect under its successor.',
    file: 'src/operator/controllers/terms/term-controller.ts',
    find: 'if (delayMs > 0) await pause(clock, delayMs, signal);',
    replace: '',
    shownBy: { test: 'test/standalone/operator/crash-delay.test.ts' },
  },
  'supervisor-skips-the-crash-delay': {
    rule: 'the supervisor first waits for the [crash delay]',
    without: 'A request of the dead holder takes effect under its successor.',
    file: 'src/supervisor/reclaim.ts',
    find: 'isInLease ? crashDelayFor(ttl * 1_000, crashDelayMs) : 0',
    replace: '0',
    shownBy: { test: 'test/standalone/supervisor/crash-delay.test.ts' },
  },
  'server-skips-the-crash-delay': {
    rule: "A lock server waits for the crash delay after it has seen a client's session revoked",
    without: 'A request of the dead holder takes effect under its successor.',
    file: 'src/lock-server/server/serve.ts',
    find: 'crashDelayFor(ttl, undefined)',
    replace: '0',
    shownBy: { test: 'test/standalone/supervisor/crash-delay.test.ts' },
  },
  'rejected-callback-releases-at-once': {
    rule: 'A lock, permit or shard stays held for the delay',
    without: 'In a rollout, an aborted request takes effect under the next holder.',
    file: 'src/callbacks/requests-in-flight.ts',
    find: 'if (delayMs <= 0) return;',
    replace: 'if (delayMs < Infinity) return;',
    shownBy: { test: 'test/standalone/across-primitives/aborted-requests.test.ts' },
  },
  'enclosing-abort-skips-delay': {
    rule: 'after its own signal or that of an enclosing callback has aborted',
    without: 'A lock inside a leader passes on under an aborted request.',
    file: 'src/callbacks/work-scope.ts',
    find: 'if (path.some((scope) =>',
    replace: 'if (scopes.some((scope) =>',
    shownBy: { test: 'test/standalone/across-primitives/aborted-requests.test.ts' },
  },
  'stored-term-delay-ignored': {
    rule: 'A candidate adds it to its wait for the free Lease',
    without: 'The next leader starts under an aborted request.',
    file: 'src/primitives/election/campaign.ts',
    find: '+ delayAfterTerm(lease) ',
    replace: '',
    shownBy: { test: 'test/standalone/across-primitives/aborted-requests.test.ts' },
  },
  'lost-term-restarts-at-once': {
    rule: 'The same process also waits after a lost term',
    without: 'After a short outage, the leader starts again under its own aborted request.',
    file: 'src/primitives/election/campaign.ts',
    find: 'deletedTermEndsAt, keptUntil)',
    replace: 'deletedTermEndsAt)',
    shownBy: { test: 'test/standalone/across-primitives/aborted-requests.test.ts' },
  },
  'stored-run-delay-ignored': {
    rule: 'The next run starts no earlier than',
    without: 'The next run starts under an aborted request.',
    file: 'src/primitives/schedule/perform.ts',
    find: 'delayMs: live.delayMs,',
    replace: '',
    shownBy: { test: 'test/standalone/across-primitives/aborted-requests.test.ts' },
  },
};
