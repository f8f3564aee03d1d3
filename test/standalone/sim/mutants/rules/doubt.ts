import type { Rules } from '../mutant.ts';

export const doubt: Rules = {
  'server-error-is-a-refusal': {
    rule: 'The outcome of a write without a response (timeout, reset, 5xx) is unknown',
    without:
      'The API server stores a write after its own timeout, but the client assumes that the write failed.',
    file: 'src/kube/transport/response.ts',
    find: 'status >= 400 && status < 500 && isStatus',
    replace: 'status >= 400 && isStatus',
    shownBy: { test: 'test/standalone/transport/responses.test.ts' },
  },
  'unknown-release-is-done': {
    rule: 'is unknown / The client reads again to learn the outcome',
    without:
      'A release never arrives, but the client assumes that it succeeded. The entry stays, and its session is alive.',
    file: 'src/primitives/lock/release.ts',
    find: 'write: () => writeRelease(target, attempt, record, backoff, rejoin)',
    replace: `
      write: async () => {
        const outcome = await writeRelease(target, attempt, record, backoff, rejoin);
        return outcome.kind === 'unknown' ? { kind: 'done' } : outcome;
      }
    `,
    shownBy: { scenario: 'doubt', seeds: [22, 82] },
  },
  'proxy-404-is-missing': {
    rule: 'Only a 4xx of the API server itself, 429 included, means "not done" / the 404 page of a proxy does not',
    without:
      'A load balancer without backends responds with 404. The client assumes that a lock is free, or that its session was deleted.',
    file: 'src/kube/transport/response.ts',
    find: 'status === 429 || (status >= 400 && status < 500 && isStatus)',
    replace: 'status >= 400 && status < 500',
    shownBy: { test: 'test/standalone/transport/responses.test.ts' },
  },
  'another-lease-is-an-answer': {
    rule: 'Only a Lease of the requested name means "done"',
    without:
      'If responses are mixed up, the client mistakes another Lease for the state of its lock.',
    file: 'src/kube/lease/lease-shape.ts',
    find: 'if (name !== undefined && metadata.name !== name) return `it is ${metadata.name}, not ${name}`;',
    replace: '',
    shownBy: { test: 'test/standalone/fuzz/transport.test.ts' },
  },
  'doubt-ignored': {
    rule: 'Once its attempt is over, the attempt is abandoned',
    without:
      'A CREATE that arrives after the end of its attempt holds the lock as long as the process lives.',
    file: 'src/session/session.ts',
    find: 'if (this.doubtful)',
    replace: 'if (this.doubtful && !this.session.valid)',
    shownBy: { program: 'try' },
  },
  'void-not-told': {
    rule: 'its session lists it in `leasehold.dev/void` and renews at once',
    without: 'Other processes never learn that the attempt was abandoned.',
    file: 'src/session/session.ts',
    find: 'this.#abandoned.size > 0',
    replace: 'false',
    shownBy: { scenario: 'doubt', seeds: [1, 60] },
  },
  'void-without-end': {
    rule: 'After 256 abandoned attempts the process begins another session',
    without:
      'Each renewal lists every attempt that ever had an unknown outcome, until the API server rejects the Lease as too large.',
    file: 'src/session/session.ts',
    find: 'const MAX_ABANDONED = 256;',
    replace: 'const MAX_ABANDONED = 1e9;',
    shownBy: { test: 'test/standalone/locks/writes-in-doubt.test.ts' },
  },
  'create-sent-again': {
    rule: 'The transport never repeats a write whose outcome is unknown',
    without: 'The second CREATE gets a definite response, but the first one may still arrive.',
    file: 'src/primitives/lock/writes.ts',
    find: 'api.create(lease, options)',
    replace: `
      api.create(lease, options).then((first) => (first.kind === 'unknown' ? api.create(lease, options) : first))
    `,
    shownBy: { program: 'try' },
  },
  'write-sent-twice': {
    rule: 'The transport never repeats a write whose outcome is unknown',
    without:
      'The connection breaks, and the client resends the CREATE. Its rejection hides that the first CREATE was stored.',
    file: 'src/kube/transport/transport.ts',
    find: "request.method === 'GET' && isStaleSocket(outcome)",
    replace: 'isStaleSocket(outcome)',
    shownBy: { test: 'test/standalone/transport/transport.test.ts' },
  },
  'renewal-tried-again-at-once': {
    rule: 'After a failure the client backs off',
    without: 'If etcd cannot write, each process sends its renewal hundreds of times a second.',
    file: 'src/session/keep-alive.ts',
    find: 'if (isConflict(outcome)) return true;',
    replace: 'return true;',
    shownBy: { scenario: 'mixed', seeds: [1, 40], breaks: ['requests'] },
  },
  'conflict-met-without-end': {
    rule: 'Only after a conflict does it write again at once, if it knows the new state',
    without:
      'If the client cannot read the new record, it retries joining the old one in a hot loop.',
    file: 'src/primitives/lock/acquisition.ts',
    find: `
      await this.#read();
      if (read.kind !== 'done' && !isMissing(read))
    `,
    replace: 'await this.#read(); if (false)',
    shownBy: { test: 'test/standalone/fuzz/conflicts.test.ts' },
  },
  'current-while-held-only': {
    rule: 'An attempt is current from before its first request until its release or cancellation is sent',
    without:
      'A process that has not noticed its grant yet abandons the attempt when it is challenged, and then relies on the grant.',
    file: 'src/session/session.ts',
    find: 'if (this.#isFinished(challenged))',
    replace: `
      const isHeld = this.#attempts.get(challenged)?.onChallenge !== undefined;
      if (!isHeld && challenged.startsWith(this.suffix))
    `,
    shownBy: { scenario: 'doubt', seeds: [54, 253] },
  },
  'own-stray-is-kept': {
    rule: 'A process abandons entries of its own that it reads and that are not current',
    without:
      'The process waits behind its own stale entry, because it challenges only other processes.',
    file: 'src/session/sessions.ts',
    find: 'this.ownerOf(entry)?.abandonIfFinished(entry.id);',
    replace: `
      {
        const owner = this.ownerOf(entry);
        if (!owner?.valid) owner?.abandonIfFinished(entry.id);
      }
    `,
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'no-challenge': {
    rule: "A waiter behind a live holder writes `leasehold.dev/challenge: <attempt id>` on the holder's session after 2 TTL",
    without:
      'An etcd restore or a manual edit brings back a released entry. It blocks the lock as long as its process lives.',
    file: 'src/primitives/lock/wait-monitor.ts',
    find: 'this.#challenge(found.record, living.length);',
    replace: '',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'challenge-by-the-first-only': {
    rule: '2 TTL later for each live waiter before it',
    without: 'Three restored stale entries are first in the queue, and the lock is stuck forever.',
    file: 'src/primitives/lock/wait-monitor.ts',
    find: 'this.#challenge(found.record, living.length);',
    replace: 'if (index < OBSERVED_WAITERS) this.#challenge(found.record, living.length);',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'challenge-unanswered': {
    rule: 'At its next renewal the owner abandons the attempt unless it is current',
    without:
      'An etcd restore or a manual edit brings back a released entry. It blocks the lock as long as its process lives.',
    file: 'src/session/session.ts',
    find: 'if (challenged !== undefined) this.#respondToChallenge(challenged);',
    replace: '',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
  'challenge-voids-current': {
    rule: 'the owner abandons the attempt unless it is current',
    without: 'A challenged holder keeps working, but other processes treat its entry as dead.',
    file: 'src/session/session.ts',
    find: 'this.#isFinished(challenged)',
    replace: 'challenged.startsWith(this.suffix)',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'challenge-does-not-look': {
    rule: 'the owner reads the record. If the record no longer names the attempt, the owner has lost the lock',
    without: 'A holder that does not watch its lock never learns that it was released by force.',
    file: 'src/primitives/lock/holder-entry.ts',
    find: 'grant.attempt.onChallenge = () => void this.#reread();',
    replace: '',
    shownBy: { test: 'test/standalone/repair/release-by-force.test.ts' },
  },
  'challenge-of-the-next-attempt': {
    rule: 'the owner abandons the attempt unless it is current',
    without:
      'A challenge names a future attempt id. When the process later uses that id, other processes ignore the attempt.',
    file: 'src/session/session.ts',
    find: 'count <= this.#allocated',
    replace: 'count <= this.#allocated + 1',
    shownBy: { test: 'test/standalone/across-primitives/edited-leases.test.ts' },
  },
};
