import type { Rules } from '../mutant.ts';

const shownBy = { test: 'test/standalone/virtual/busy-outage.test.ts' };
const BREAKER = 'src/kube/transport/circuit-breaker.ts';
const MONITOR = 'src/kube/transport/connection-monitor.ts';
const LOST = 'src/primitives/lock/unless-lost.ts';
const WRITES = 'src/primitives/lock/writes.ts';

export const outages: Rules = {
  'open-circuit-sends': {
    rule: 'Other requests wait unsent',
    without:
      'Each failed call leaves a write in doubt, and retries its cleanup until the outage ends.',
    file: BREAKER,
    find: "request.lane !== 'heartbeats' && this.outage(method)",
    replace: 'false',
    shownBy,
  },
  'outage-is-unknown': {
    rule: 'Each client has one circuit breaker, which knows whether the API server responds',
    without: 'A try hangs on a silent connection, and a timeout has no cause.',
    file: 'src/kube/lease/lease-api.ts',
    find: 'requests.outage?.()',
    replace: 'undefined',
    shownBy,
  },
  'failed-reads-open-circuit': {
    rule: 'The circuit opens if both a write and a probe have failed',
    without: 'Errors of reads stop all writes.',
    file: BREAKER,
    find: "method === 'GET' || this.#hasWriteFailed",
    replace: 'true',
    shownBy,
  },
  'dead-watches-stay': {
    rule: 'reopens its watches',
    without: 'After a failover, a waiter learns of its grant only at its next poll.',
    file: MONITOR,
    find: 'for (const breakWatch of [...this.#watches]) breakWatch();',
    replace: '',
    shownBy,
  },
  'dead-requests-stay': {
    rule: 'gives up each older request',
    without: 'After a failover, a release waits on a dead connection.',
    file: MONITOR,
    find: 'if (!request.isRetriedByCaller) abort.abort();',
    replace: '',
    shownBy,
  },
  'release-is-not-hedged': {
    rule: 'A release without an outcome is repeated after 2 s',
    without: 'A release that is lost as an outage ends leaves the lock idle for 7.5 s.',
    file: 'src/primitives/lock/release.ts',
    find: 'timeoutMs = HEDGE_AFTER_MS',
    replace: 'timeoutMs = WRITE_TIMEOUT_MS',
    shownBy,
  },
  'lost-write-stays': {
    rule: 'The client cancels a lost write',
    without:
      'A lost CREATE or join delays its caller, and keeps its connection, for half of the TTL.',
    file: LOST,
    find: 'lost.abort();',
    replace: 'return;',
    shownBy,
  },
  'slow-write-is-lost': {
    rule: 'if a later renewal has succeeded',
    without: 'A slow API server gets each CREATE twice.',
    file: LOST,
    find: ' && session.pollRenewalSince(sentAt + HEAD_START_MS)',
    replace: '',
    shownBy,
  },
  'lost-write-leaves-no-doubt': {
    rule: 'The cancelled write may still take effect',
    without: 'The first CREATE arrives after the release, and blocks the lock.',
    file: WRITES,
    find: "markIfInDoubt(target, attempt, request, { ...outcome, error: 'the request seems lost' });",
    replace: '',
    shownBy,
  },
  'observed-write-is-repeated': {
    rule: 'if a caller still waits for its outcome',
    without: 'A CREATE whose response was lost takes the lock again after the release.',
    file: WRITES,
    find: ' || !isAwaited',
    replace: '',
    shownBy,
  },
  'waiter-does-not-probe': {
    rule: 'While requests or callers of a lock wait',
    without: 'After an outage, a waiter with a dead watch misses its grant until it next renews.',
    file: BREAKER,
    find: ' || this.#eventWaiters > 0',
    replace: '',
    shownBy,
  },
  'slow-is-dead': {
    rule: 'three times the latency of the slowest renewal',
    without: 'All clients of an overloaded API server reopen their watches again and again.',
    file: MONITOR,
    find: 'const LATENCY_FACTOR = 3;',
    replace: 'const LATENCY_FACTOR = 0;',
    shownBy,
  },
  'observed-outcome-ignored': {
    rule: 'the client continues as soon as its watch shows',
    without: 'A lost response idles the lock for up to 35 s.',
    file: 'src/kube/lease/unless-observed.ts',
    find: 'if (outcome !== undefined) resolve(outcome);',
    replace: '',
    shownBy,
  },
  'taken-without-evidence': {
    rule: 'A try reports the lock as taken only if',
    without: 'During an outage, a second try reports a free lock as taken.',
    file: 'src/primitives/lock/pending-tries.ts',
    find: 'await this.#isTaken(signal)',
    replace: 'true',
    shownBy,
  },
};
