import { POD_UID_LABEL, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { revokeIf } from '../../../admin/repair/revoke.ts';
import { exceptOneRenewal, verdictOn, type Proof } from '../../proofs/death.ts';
import { Backlog, ReclaimQueue } from '../../work-queue.ts';
import { briefly, listLeases, type Context } from '../../context.ts';
import type { ObservedPod } from '../../cache/observed-pod.ts';
import type { SessionRef } from '../../cache/lock-store.ts';
import { doubtAbout } from '../../events/report.ts';

/** Pods in one selector. They use half of the allowed length of a URL. */
const MOST_PODS_A_LIST = 50;

/** A session whose container has ended by the clock of its node. */
export interface Suspect {
  readonly lease: Lease;
  readonly pod: ObservedPod;
}

/** A session whose process has ended, with the proof. */
interface Victim extends Suspect {
  readonly session: SessionRef;
  readonly proof: Proof;
  /** Whether the operator saw the end when it was reported. If not, silence is part of the proof. */
  readonly isHeard: boolean;
}

/**
 * Revokes the sessions of processes that have ended, and settles their locks. Every write is a
 * compare-and-swap towards a state that depends only on what is stored. So it does no harm if two
 * operators do the same, or one does it again after a restart.
 */
export class Reclaimer {
  readonly #parts: Context;
  readonly #queue: ReclaimQueue;
  /** Pods with a container that has ended and was not looked into yet. */
  readonly #pending: Backlog<ObservedPod>;

  constructor(parts: Context) {
    this.#parts = parts;
    this.#queue = new ReclaimQueue(parts.clock);
    this.#pending = new Backlog(parts.clock, {
      keyOf: ({ uid }) => uid,
      laneOf: ({ namespace }) => namespace,
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#parts.pods.onEnd((pod) => this.#pending.add(pod), signal);
    const writing = new Set<Promise<void>>();
    // Only writes wait for their turn. Reads start at once.
    const reclaim = async (pods: readonly ObservedPod[]): Promise<void> => {
      for (let from = 0; from < pods.length; from += MOST_PODS_A_LIST) {
        const some = pods.slice(from, from + MOST_PODS_A_LIST);
        const victims = await this.#victimsOf(some, signal);
        const lasts = this.#reclaimThoseOf(some, victims, signal).finally(() =>
          writing.delete(lasts),
        );
        writing.add(lasts);
      }
    };
    await Promise.all([this.#queue.run(signal), this.#pending.run(signal, reclaim)]);
    await Promise.all(writing);
  }

  /**
   * Revokes these sessions and settles their locks, while {@link run} runs. They share one queue with all others.
   *
   * @returns those that could not be revoked, or whose locks could not be settled
   */
  async reclaim(victims: readonly Victim[], signal: AbortSignal): Promise<Victim[]> {
    // The next leader looks at all sessions.
    if (signal.aborted) return [];
    const { index, settler } = this.#parts;
    // All of them are proven dead. So none may be granted a lock while it waits for its turn.
    for (const { session, proof } of victims) settler.isDying(session, proof);
    const results = await Promise.all(
      victims.map((victim) =>
        this.#queue.add({
          namespace: victim.session.namespace,
          awaitedSince: index.oldestWaiter(victim.session),
          run: () => this.#reclaimOne(victim),
        }),
      ),
    );
    return victims.filter((_, at) => results[at] === false);
  }

  async #reclaimOne(victim: Victim): Promise<boolean> {
    const { lease, session, pod, proof, isHeard } = victim;
    const { apiOf, clock, pods, settler, report } = this.#parts;
    const startedAt = clock.now();
    const mayRevoke = exceptOneRenewal(lease, (renewed) => {
      const look = { serverTime: undefined, ttl: Infinity };
      return verdictOn(pods.find(pod.uid) ?? pod, renewed, look)?.kind === 'dead';
    });
    try {
      const workshop = briefly(apiOf(session.namespace), clock);
      const { kind } = await revokeIf(workshop, lease, mayRevoke);
      const tookMs = clock.now() - startedAt;
      if (kind === 'revoked') {
        report({ type: 'revoked', session, by: 'container-terminated', proof, tookMs });
      } else if (kind === 'revived') {
        settler.isAlive(session);
        report(doubtAbout(lease, 'end', proof));
        return true;
      } else if (kind === 'foreign' || (kind === 'gone' && !isHeard)) {
        // Its owner may have renewed it until it was deleted. {@link MissingSessions} takes care of that.
        settler.isAlive(session);
        return true;
      }
      settler.isDead(session, proof);
      return await settler.settleLocksOf(session);
    } catch (error) {
      report({ type: 'failed', what: `revoke session ${session.name}`, error });
      return false;
    }
  }

  /** @param victims - undefined if they could not be read */
  async #reclaimThoseOf(
    pods: readonly ObservedPod[],
    victims: readonly Victim[] | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const left = victims && (await this.reclaim(victims, signal));
    const failed = new Set(left?.map(({ pod }) => pod.uid));
    for (const pod of pods) {
      // After a few tries it is left to the next sweep of {@link Housekeeping}.
      this.#pending.tried(pod, left !== undefined && !failed.has(pod.uid));
    }
  }

  /** @param pods - of one namespace */
  async #victimsOf(
    pods: readonly ObservedPod[],
    signal: AbortSignal,
  ): Promise<Victim[] | undefined> {
    const byUid = new Map(pods.map((pod) => [pod.uid, pod]));
    const uids = [...byUid.keys()].join(',');
    const selector = `${ROLE_LABEL}=session,${POD_UID_LABEL} in (${uids})`;
    const scope = { namespace: pods[0]?.namespace, selector };
    const keep = (lease: Lease): Suspect | undefined => {
      const pod = byUid.get(lease.metadata.labels?.[POD_UID_LABEL] ?? '');
      return pod && { lease, pod };
    };
    const listed = await listLeases(this.#parts, 'read the sessions of Pods', scope, keep, signal);
    return listed && this.judge(listed.leases, listed.serverTime);
  }

  /**
   * Returns the sessions whose process has ended. Reports the doubtful ones, and plans another look
   * at those that it is too early to judge.
   *
   * @param serverTime - the server's clock when it returned the sessions
   */
  judge(suspects: readonly Suspect[], serverTime: number | undefined): Victim[] {
    const { index, pods, report } = this.#parts;
    const victims: Victim[] = [];
    for (const { lease, pod: before } of suspects) {
      // The watch may have reported a newer state of the Pod, which may contradict that end.
      const pod = pods.find(before.uid) ?? before;
      const { name, namespace = '', uid = '' } = lease.metadata;
      const session = { name, namespace, uid };
      // Others may have shortened the TTL in the Lease.
      const said = (lease.spec?.leaseDurationSeconds ?? Infinity) * 1_000;
      const ttl = Math.max(said, index.longestTtl(session));
      const verdict = verdictOn(pod, lease, { serverTime, ttl });
      if (verdict?.kind === 'dead') victims.push({ ...verdict, lease, session, pod });
      else if (verdict?.kind === 'early') this.#pending.addLater(pod, verdict.wait);
      else if (verdict) report(doubtAbout(lease, verdict.why, verdict.proof));
    }
    return victims;
  }
}
