/** Releases all that dead clients have left, within a time limit. The supervisor and the watchdog share this. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster } from '../kube/cluster.ts';
import type { CasContext } from '../kube/lease/compare-and-swap.ts';
import { WRITE_TIMEOUT_MS, leaseApi } from '../kube/lease/lease-api.ts';
import type { Announced, LastTerm } from './announcements.ts';
import {
  crashDelayOfSession,
  crashDelayOfTerm,
  giveUpTerm,
  reclaim,
  type DeadSession,
} from './reclaim.ts';

/**
 * The maximum time to spend on releasing a dead command's locks. Without this limit, a long TTL could delay the
 * container's restart. Waiters get the locks after the TTL anyway.
 */
const MAX_RECLAIM_MS = 60_000;
/** The default lease duration of an election. */
const TERM_MS = 15_000;
/** After this time, a message says why the release takes so long. */
const SLOW_MS = 5_000;

export interface DeadClient extends Pick<Announced, 'sessions' | 'terms'> {
  readonly open: () => Promise<Pick<Cluster, 'transport' | 'clock' | 'namespace'>>;
}

interface ReclaimOptions {
  readonly log: (message: string) => void;
  /** Aborts when a signal requests a shutdown. */
  readonly shutdown: AbortSignal;
  /** How long to try after a shutdown request. */
  readonly shutdownTimeoutMs: number;
}

/** What was released for a dead process. */
export interface ReclaimCounts {
  readonly sessions: number;
  readonly locks: number;
  readonly passedOn: number;
  readonly terms: number;
}

const NOTHING: ReclaimCounts = { sessions: 0, locks: 0, passedOn: 0, terms: 0 };

/** @throws Error if the time limit passes */
export async function reclaimAll(
  own: readonly DeadClient[],
  { log, shutdown, shutdownTimeoutMs }: ReclaimOptions,
): Promise<PromiseSettledResult<ReclaimCounts>[]> {
  const giveUp = new AbortController();
  const late = Promise.withResolvers<never>();
  // The timeouts count from the end of the crash delay.
  const crashDelayMs = longestCrashDelayOf(own);
  const startedAt = performance.now() + crashDelayMs;
  const end = (): void => {
    giveUp.abort();
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
    late.reject(new Error(`the API server did not respond to all requests within ${seconds} s`));
  };
  const timeoutMs = reclaimTimeoutOf(own);
  const timers = [setTimeout(end, crashDelayMs + timeoutMs)];
  const onShutdown = (): void => {
    timers.push(setTimeout(end, shutdownTimeoutMs - (performance.now() - startedAt)));
  };
  const logDelay = (): void => {
    log(
      `the API server does not answer; trying for up to ${timeoutMs / 1_000} s to release the locks of the command, or until SIGTERM`,
    );
  };
  if (shutdown.aborted) onShutdown();
  else if (timeoutMs > SLOW_MS) timers.push(setTimeout(logDelay, crashDelayMs + SLOW_MS));
  shutdown.addEventListener('abort', onShutdown, { once: true });
  try {
    const reclaiming = own.flatMap(({ open, sessions, terms }) => [
      ...sessions.map((session) => reclaimSession(open, session, giveUp.signal)),
      ...terms.map((term) => reclaimTerm(open, term, giveUp.signal)),
    ]);
    return await Promise.race([Promise.allSettled(reclaiming), late.promise]);
  } finally {
    for (const timer of timers) clearTimeout(timer);
    shutdown.removeEventListener('abort', onShutdown);
  }
}

async function reclaimSession(
  open: DeadClient['open'],
  session: DeadSession,
  signal: AbortSignal,
): Promise<ReclaimCounts> {
  const casContext = await casContextAfter(crashDelayOfSession(session), open);
  // Stop retrying after the TTL: by then the waiters have revoked the session themselves.
  const retrySignal = AbortSignal.any([signal, AbortSignal.timeout(session.ttl * 1_000)]);
  return { ...NOTHING, sessions: 1, ...(await reclaim(casContext, session, retrySignal)) };
}

async function reclaimTerm(
  open: DeadClient['open'],
  term: LastTerm,
  signal: AbortSignal,
): Promise<ReclaimCounts> {
  const casContext = await casContextAfter(crashDelayOfTerm(term), open);
  const isGivenUp = await giveUpTerm(casContext, term, signal);
  return { ...NOTHING, terms: isGivenUp ? 1 : 0 };
}

/** No signal ends this wait: requests of the dead process may still run, also during a shutdown. */
async function casContextAfter(
  crashDelayMs: number,
  open: DeadClient['open'],
): Promise<CasContext> {
  const waited = crashDelayMs > 0 ? delay(crashDelayMs) : undefined;
  const [{ transport, clock, namespace }] = await Promise.all([open(), waited]);
  const api = leaseApi(transport, namespace, WRITE_TIMEOUT_MS, false, { clock });
  return { api, clock, timeoutMs: MAX_RECLAIM_MS };
}

/** How many ms after the death of the command the last release starts. */
function longestCrashDelayOf(own: readonly DeadClient[]): number {
  const delays = own.flatMap(({ sessions, terms }) => [
    ...sessions.map(crashDelayOfSession),
    ...terms.map(crashDelayOfTerm),
  ]);
  return Math.max(...delays);
}

/**
 * How many milliseconds to keep trying to release locks: the longest TTL, at most `MAX_RECLAIM_MS`. After the TTL the
 * locks expire anyway.
 */
function reclaimTimeoutOf(own: readonly DeadClient[]): number {
  const times = own.flatMap(({ sessions, terms }) => [
    ...sessions.map(({ ttl }) => ttl * 1_000),
    ...terms.map(() => TERM_MS),
  ]);
  return Math.min(MAX_RECLAIM_MS, Math.max(...times));
}
