import type { Rules } from '../mutant.ts';

export const sessions: Rules = {
  'candidate-trusts-renew-time': {
    section: 'docs/protocol.md#the-protocol',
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
    section: 'docs/protocol.md#the-protocol',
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
  'rests-while-needed': {
    section: 'docs/protocol/sessions.md#the-life-of-a-session',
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
    section: 'docs/protocol/sessions.md#the-life-of-a-session',
    without: 'The server stores nothing. Others see no renewal, and revoke a living session.',
    file: 'src/session/keep-alive.ts',
    find: 'return renewTime;',
    replace: 'return this.#lease.spec?.renewTime ?? renewTime;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'no-margin': {
    section: 'docs/protocol/sessions.md#the-life-of-a-session',
    without: 'A process whose clock is slow relies on its session for longer than others wait.',
    file: 'src/protocol/validity.ts',
    find: 'export const MARGIN = 0.2;',
    replace: 'export const MARGIN = 0;',
    shownBy: { scenario: 'locks', seeds: [1, 40] },
  },
  'validity-by-timer': {
    section: 'docs/protocol/sessions.md#the-life-of-a-session',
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
    section: 'docs/protocol/sessions.md#the-life-of-a-session',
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
};
