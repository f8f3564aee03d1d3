import type { Invariant } from '../../invariants/violation.ts';
import type { Evidence, Rules } from '../mutant.ts';

const BREAKER = 'src/kube/transport/circuit-breaker.ts';
const LINGERING_WATCH = 'src/primitives/lock/lingering-watch.ts';

function breaks(invariant: Invariant, scenario: string, firstSeed = 1): Evidence {
  return { scenario, seeds: [firstSeed, firstSeed + 40], breaks: [invariant] };
}

export const progress: Rules = {
  'probes-back-off-for-long': {
    section: 'docs/protocol/outages.md#progress',
    without: 'The longer an outage has lasted, the later a process notices its end.',
    file: 'src/kube/transport/prober.ts',
    find: 'maxMs: 2_000',
    replace: 'maxMs: 30_000',
    shownBy: breaks('stuck', 'outages', 8),
  },
  'dead-connections-stay': {
    section: 'docs/protocol/outages.md#progress',
    without: 'The next handover waits for a timeout that grows with the TTL.',
    file: 'src/kube/transport/connection-monitor.ts',
    find: 'this.#replaceConnections(now);',
    replace: '',
    shownBy: breaks('stuck', 'outages', 4),
  },
  'deaths-add-up': {
    section: 'docs/protocol/sessions.md#who-observes',
    without: 'Each dead waiter stalls the lock for another TTL.',
    file: 'src/primitives/lock/observed-entries.ts',
    find: '[...queue.slice(index + 1), ...queue.slice(0, index)].reverse()',
    replace: '[]',
    shownBy: breaks('stuck', 'deaths'),
  },
  'full-queue-starves': {
    section: 'docs/protocol/outages.md#progress',
    without: 'The lock is always busy, but some processes never get it.',
    file: 'src/primitives/lock/join/full-queue.ts',
    find: 'const REJOIN_DELAY_MS = 15_000;',
    replace: 'const REJOIN_DELAY_MS = 1e9;',
    shownBy: breaks('starved', 'full-queue'),
  },
  'extend-ignores-due-grant': {
    section: 'docs/protocol/locks.md#hold-time-limit',
    without: 'Holders with skewed clocks keep a waiter from a free permit.',
    file: 'src/primitives/lock/metadata-publisher.ts',
    find: 'YIELD_PER_HOLDER_MS = 100',
    replace: 'YIELD_PER_HOLDER_MS = 0',
    shownBy: breaks('stuck', 'extending'),
  },
  'waiter-stays-outside-stuck-lock': {
    section: 'docs/protocol/outages.md#waiters-outside-the-queue',
    without: 'Deadlock detection never sees the waiter.',
    file: 'src/primitives/lock/join/crowd-backoff.ts',
    find: '&& this.#isBusy',
    replace: '',
    shownBy: breaks('starved', 'stalled'),
  },
  'circuit-never-opens': {
    section: 'docs/protocol/outages.md#budget',
    without: 'The requests of a process grow with its calls during an outage.',
    file: BREAKER,
    find: 'this.#health.onWriteFailed();',
    replace: ';',
    shownBy: breaks('budget', 'outages', 7),
  },
  'released-locks-linger': {
    section: 'docs/protocol/outages.md#budget',
    without: 'A process with a lock per request has a timer for each call of the last 5 s.',
    file: LINGERING_WATCH,
    find: 'if (!view.watching) return false;',
    replace: 'if (!view.watching) return view.known;',
    shownBy: breaks('budget', 'outages', 33),
  },
};
