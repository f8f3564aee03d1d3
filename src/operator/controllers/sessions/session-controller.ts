import { revokeIf } from '../../../session/revoke.ts';
import { chosenCrashDelayOf, crashDelayFor } from '../../../protocol/crash-delay.ts';
import {
  POD_UID_LABEL,
  ROLE_LABEL,
  SECRET_ANNOTATION,
  type Lease,
} from '../../../protocol/lease.ts';
import { isSessionRevoked } from '../../../protocol/session-lease.ts';
import { unlessAborted } from '../../../util/abort.ts';
import { pause } from '../../../util/clock.ts';
import type { SessionRef } from '../../cache/lock-store.ts';
import type { ObservedPod } from '../../../protocol/observed-pod.ts';
import { failFastContext, listLeases, type Context } from '../../context.ts';
import type { Controller } from '../controller.ts';
import { doubtAbout } from '../../events/report.ts';
import { exceptOneRenewal, verdictOn, type Proof } from '../../../protocol/death-proof.ts';
import { WorkQueue } from '../../work-queue.ts';
import { endRunsOf } from './lost-runs.ts';
import { RevocationQueue } from './revocation-queue.ts';

/** Maximum number of Pod UIDs in one label selector. This many UIDs take half of the allowed URL length. */
const MAX_PODS_PER_LIST = 50;

/**
 * A session whose container has terminated, according to the node's timestamps. The operator needs further checks to
 * prove that the session's process is dead.
 */
export interface Suspect {
  readonly lease: Lease;
  readonly pod: ObservedPod;
}

/** A session whose process is proven dead. */
interface DeadSession extends Suspect {
  readonly session: SessionRef;
  readonly proof: Proof;
  /**
   * Whether the runtime certainly saw the exit, and the operator saw its first report. If not, the proof of death also
   * requires that the session has missed a renewal.
   */
  readonly isObserved: boolean;
  readonly crashDelayMs: number;
}

/**
 * Returns how long to wait before the revocation. A lock server counts the crash delay of its clients itself: it needs
 * to see the revocation, and Kubernetes may delete the session with its Pod during the delay.
 */
function crashDelayOf(session: Lease, ttlMs: number): number {
  const isOfServerClient = session.metadata.annotations?.[SECRET_ANNOTATION] !== undefined;
  if (isOfServerClient || isSessionRevoked(session)) return 0;
  return crashDelayFor(ttlMs, chosenCrashDelayOf(session));
}

/**
 * Revokes the sessions of terminated containers, and grants their locks to the next waiters. Every write is a
 * compare-and-swap whose result depends only on the stored state. So two replicas can safely do the same work, and a
 * restarted replica can safely repeat its work.
 */
export class SessionController implements Controller<readonly ObservedPod[]> {
  readonly #context: Context;
  readonly #revocations: RevocationQueue;
  /** Pods with a container termination that has not been reconciled yet. */
  readonly #queue: WorkQueue<ObservedPod>;
  /** The writes that {@link reconcile} has started and that have not finished. */
  readonly #inFlight = new Set<Promise<void>>();

  constructor(context: Context) {
    this.#context = context;
    this.#revocations = new RevocationQueue(context.clock);
    this.#queue = new WorkQueue(context, {
      controller: 'sessions',
      namespaceOf: ({ namespace }) => namespace,
      keyOf: ({ uid }) => uid,
      laneOf: ({ namespace }) => namespace,
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#context.pods.onTermination((pod) => this.#queue.add(pod), signal);
    await Promise.all([
      this.#revocations.run(signal),
      this.#queue.run(signal, (pods) => this.reconcile(pods, signal)),
    ]);
    await Promise.all(this.#inFlight);
  }

  /**
   * Lists the sessions of these Pods and queues the dead ones for revocation. It does not wait for the rate-limited
   * writes, so that the next batch can be read at once.
   *
   * @param pods - all in one namespace
   */
  async reconcile(pods: readonly ObservedPod[], signal: AbortSignal): Promise<void> {
    for (let from = 0; from < pods.length; from += MAX_PODS_PER_LIST) {
      const batch = pods.slice(from, from + MAX_PODS_PER_LIST);
      const deadSessions = await this.#listDeadSessions(batch, signal);
      const writes = this.#reclaimAndRequeue(batch, deadSessions, signal).finally(() =>
        this.#inFlight.delete(writes),
      );
      this.#inFlight.add(writes);
    }
  }

  /**
   * Queues these sessions for revocation after their crash delay, and then removes them from their locks. Requires
   * {@link run} to be running.
   *
   * @returns the sessions that could not be revoked, or could not be removed from their locks
   */
  async reclaim(deadSessions: readonly DeadSession[], signal: AbortSignal): Promise<DeadSession[]> {
    // The next leader starts by listing all sessions, and so finds these sessions again.
    if (signal.aborted) return [];
    const { clock, settler } = this.#context;
    const now = clock.now();
    // Mark the sessions as dying now. The operator then grants no lock to these sessions while their revocation is
    // pending. Sessions with the same delay enter the queue together, so that it can order them.
    const byDelay = Map.groupBy(deadSessions, ({ session, proof, crashDelayMs }) => {
      const { reportedAt } = settler.markDying(session, proof, crashDelayMs);
      return Math.max(0, crashDelayMs - Math.max(0, now - reportedAt));
    });
    const failed = await Promise.all(
      Array.from(byDelay, ([delayMs, due]) => this.#reclaimAfter(delayMs, due, signal)),
    );
    return failed.flat();
  }

  async #reclaimAfter(
    delayMs: number,
    deadSessions: readonly DeadSession[],
    signal: AbortSignal,
  ): Promise<DeadSession[]> {
    const { clock, lockStore } = this.#context;
    if (delayMs > 0) await pause(clock, delayMs, signal);
    if (signal.aborted) return [];
    const revoking = Promise.all(
      deadSessions.map((dead) =>
        this.#revocations.add({
          namespace: dead.session.namespace,
          awaitedSince: lockStore.oldestWaiter(dead.session),
          run: () => this.#reclaimOne(dead),
        }),
      ),
    );
    // The queue outlives a term, whose sweep must not wait for it.
    const results = await unlessAborted(revoking, signal);
    return deadSessions.filter((_, at) => results?.[at] === false);
  }

  async #reclaimOne(dead: DeadSession): Promise<boolean> {
    const { lease, session, pod, proof, isObserved } = dead;
    const { apiOf, clock, pods, settler, report } = this.#context;
    const startedAt = clock.now();
    const mayRevoke = exceptOneRenewal(lease, (renewed) => {
      const facts = { serverTime: undefined, ttl: Infinity };
      return verdictOn(pods.find(pod.uid) ?? pod, renewed, facts)?.kind === 'dead';
    });
    try {
      const casContext = failFastContext(apiOf(session.namespace), clock);
      const { kind } = await revokeIf(casContext, lease, mayRevoke);
      const tookMs = clock.now() - startedAt;
      if (kind === 'revoked') {
        report({ type: 'revoked', session, by: 'container-terminated', proof, tookMs });
      } else if (kind === 'revived') {
        settler.markAlive(session);
        report(doubtAbout(lease, 'end', proof));
        return true;
      } else if (kind === 'foreign' || (kind === 'gone' && !isObserved)) {
        // Do not free the locks yet: a deleted session may have been renewed right before its deletion.
        // {@link MissingSessions} frees them after a full TTL.
        settler.markAlive(session);
        return true;
      }
      settler.markDead(session, proof);
      const isSettled = await settler.settleLocksOf(session);
      await endRunsOf(this.#context, session);
      return isSettled;
    } catch (error) {
      report({ type: 'failed', what: `revoke session ${session.name}`, error });
      return false;
    }
  }

  /** @param deadSessions - undefined if the sessions could not be listed */
  async #reclaimAndRequeue(
    pods: readonly ObservedPod[],
    deadSessions: readonly DeadSession[] | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const unfinished = deadSessions && (await this.reclaim(deadSessions, signal));
    const failed = new Set(unfinished?.map(({ pod }) => pod.uid));
    for (const pod of pods) {
      // Requeue the Pod after a failure. If its retries run out, the garbage collector's next sweep handles its
      // sessions.
      this.#queue.done(pod, unfinished !== undefined && !failed.has(pod.uid));
    }
  }

  /**
   * Lists the sessions of these Pods and returns the dead ones, or undefined if the LIST failed.
   *
   * @param pods - all in one namespace
   */
  async #listDeadSessions(
    pods: readonly ObservedPod[],
    signal: AbortSignal,
  ): Promise<DeadSession[] | undefined> {
    const byUid = new Map(pods.map((pod) => [pod.uid, pod]));
    const uids = [...byUid.keys()].join(',');
    const selector = `${ROLE_LABEL}=session,${POD_UID_LABEL} in (${uids})`;
    const scope = { namespace: pods[0]?.namespace, selector };
    const keep = (lease: Lease): Suspect | undefined => {
      const pod = byUid.get(lease.metadata.labels?.[POD_UID_LABEL] ?? '');
      return pod && { lease, pod };
    };
    const listed = await listLeases(
      this.#context,
      'read the sessions of Pods',
      scope,
      keep,
      signal,
    );
    return listed && this.judge(listed.leases, listed.serverTime);
  }

  /**
   * Returns the suspects (sessions of terminated containers) that are proven dead. If the node's and the API server's
   * timestamps disagree, the session is reported and not returned. If it is too early to decide, the Pod is requeued.
   *
   * @param serverTime - the API server's time when it returned the sessions
   */
  judge(suspects: readonly Suspect[], serverTime: number | undefined): DeadSession[] {
    const { lockStore, pods, report } = this.#context;
    const deadSessions: DeadSession[] = [];
    for (const { lease, pod: before } of suspects) {
      // Use the latest cached state of the Pod, because a newer status may invalidate the reported termination.
      const pod = pods.find(before.uid) ?? before;
      const { name, namespace = '', uid = '' } = lease.metadata;
      const session = { name, namespace, uid };
      // Use the longest known TTL, because another client may have shortened the TTL in the session's Lease.
      const statedTtl = (lease.spec?.leaseDurationSeconds ?? Infinity) * 1_000;
      const ttl = Math.max(statedTtl, lockStore.longestTtl(session));
      const verdict = verdictOn(pod, lease, { serverTime, ttl });
      const crashDelayMs = crashDelayOf(lease, ttl);
      if (verdict?.kind === 'dead')
        deadSessions.push({ ...verdict, lease, session, pod, crashDelayMs });
      else if (verdict?.kind === 'early') this.#queue.addAfter(pod, verdict.wait);
      else if (verdict) report(doubtAbout(lease, verdict.why, verdict.proof));
    }
    return deadSessions;
  }
}
