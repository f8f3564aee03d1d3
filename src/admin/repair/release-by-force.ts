import type { Holder } from '../../diagnosis/holder/holder.ts';
import { endReservation } from '../../diagnosis/holder/remedy.ts';
import type { Entry } from '../../protocol/entry.ts';
import { cmd, commandText } from '../../cli-runtime/output/command-line.ts';
import { LeaseholdError } from '../../util/errors.ts';
import { CHALLENGE_ANNOTATION, microTime } from '../../protocol/lease.ts';
import type { Refused } from '../../kube/outcome.ts';
import { guardReportsAlive } from '../../kube/principal.ts';
import type { EntryPod } from '../../protocol/pod-lock/entry.ts';
import { HOLDER_PREFIX, parseRecord, type LockRecord, recordIn } from '../../protocol/record.ts';
import {
  holderIdentityOf,
  settle,
  type RecordChange,
  type Settlement,
} from '../../protocol/settle.ts';
import { REQUEST_FIELD_MANAGER, REVOKER } from '../../kube/lease/lease-api.ts';
import { writeRecord } from '../../kube/lease/write-record.ts';
import { errorOf, unlessNotFound } from '../../kube/status-error.ts';
import { asRevoked, heartbeat } from '../../protocol/session-lease.ts';
import { compareAndSwap, type CasContext } from '../../kube/lease/compare-and-swap.ts';
import {
  isKnownDead,
  readSession,
  type PresentSession,
  type SessionState,
} from '../../session/liveness/session-state.ts';
import { entryHolder, isSilent, sessionHolder } from './session-holder.ts';

/** One holder of a lock, as it was shown to the user. */
export interface FoundHolder {
  readonly record: LockRecord;
  readonly id: string;
  /** The holder's parsed annotation. Undefined if it cannot be parsed. */
  readonly entry: Entry | undefined;
  /** The state of the holder's session. Undefined if the holder's annotation cannot be parsed or names no session. */
  readonly session: SessionState | undefined;
}

export type ForcedRelease =
  | {
      readonly kind: 'released';
      readonly granted: readonly Entry[];
      /** Whether the Lease was deleted because it had no holders or waiters left. */
      readonly deleted: boolean;
      /**
       * Whether the response to our write confirmed the removal. If the response was lost, the holder is gone from the
       * Lease, but another client may have removed the holder.
       */
      readonly confirmed: boolean;
    }
  /** The selected holder no longer held the lock, so nothing was changed. */
  | { readonly kind: 'gone'; readonly holders: readonly Entry[] }
  /** The holder's session looked dead but was renewed again, so nothing was changed. */
  | { readonly kind: 'revived' };

/**
 * Finds the holder of a lock and the state of its session. Sends two GETs.
 *
 * @param attempt - selects the holder, if there are several or its entry is unreadable
 * @returns no `record` if the lock is free; no `holder` unless exactly one holder matches
 * @throws LeaseholdError `FOREIGN_LEASE`, or if the Lease cannot be read
 */
export async function findHolder(
  casContext: CasContext,
  lock: string,
  attempt?: string,
): Promise<{ record: LockRecord | undefined; holder: FoundHolder | undefined }> {
  const read = unlessNotFound(await casContext.api.get(lock), `lock ${lock}`);
  if (!read) return { record: undefined, holder: undefined };
  const record = parseRecord(read.body);
  const ids = holderIds(record);
  const wanted = attempt === undefined ? ids : ids.filter((id) => id === attempt);
  const [id, another] = wanted;
  if (id === undefined || another !== undefined) return { record, holder: undefined };
  const entry = record.holders.find((holder) => holder.id === id);
  const session =
    entry && entry.session !== ''
      ? await readSession(casContext, entry.session, entry.sessionUid)
      : undefined;
  return { record, holder: { record, id, entry, session } };
}

/** The attempt ids of all holders, including those that cannot be read. */
export function holderIds(record: LockRecord): string[] {
  return [...record.holders.map(({ id }) => id), ...record.unreadableHolders];
}

/**
 * Removes one holder from the lock's Lease and grants the lock to the next waiter, in one write. This steals the lock,
 * because the holder's process may still be working. Other holders of a shared lock are not affected.
 *
 * Sends one GET for the holder's session. Then reads the waiters' sessions in queue order, until one may be alive.
 * Finally sends one PUT or DELETE. Call {@link notifyHolder} afterwards.
 *
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export async function releaseHolder(
  casContext: CasContext,
  holder: FoundHolder,
): Promise<ForcedRelease> {
  if (await hasRevived(casContext, holder)) return { kind: 'revived' };
  const { session } = holder;
  const isAlive = session?.state === 'present' && !isKnownDead(session, holder.id);
  const lock = holder.record.lease.metadata.name;
  const dead = await deadWaiters(casContext, holder.record);
  const isDead = (entry: Entry): boolean => dead.has(entry.id);
  let sent: Settlement | undefined;
  let isRemoved = false;
  return compareAndSwap<ForcedRelease>(casContext, lock, holder.record, (lease, inDoubt) => {
    // If the Lease is no longer a lock, it has no holders.
    const record = recordIn(lease);
    if (!lease || !record || !holderIds(record).includes(holder.id)) {
      return { result: resultIfRemoved(record, inDoubt || isRemoved ? sent : undefined) };
    }
    const settlement = withoutHolder(record, holder.id, isDead);
    sent = settlement;
    return {
      write: async () => {
        const { outcome, lease: left } = await writeRecord(
          casContext,
          record,
          settlement,
          REVOKER.repair,
        );
        // The guard's admission policies may require an update that empties the Lease before the DELETE. Once that
        // update has succeeded, the holder is gone even if the DELETE fails.
        if (left) isRemoved = true;
        // The guard's admission policies reject this write for as long as the holder's session is alive, so do not
        // retry.
        if (isAlive && outcome.kind === 'refused' && guardReportsAlive(outcome.message)) {
          throw aliveError(outcome, holder);
        }
        return outcome;
      },
      done: () => outcomeOf(settlement),
    };
  });
}

/** Adds the remedy that does not need the verb `steal`. */
function aliveError(denial: Refused, found: FoundHolder): LeaseholdError {
  const { name: lock, namespace = '' } = found.record.lease.metadata;
  const error = errorOf(denial, `release lock ${lock}`);
  const withRemedy = (remedy: string): LeaseholdError =>
    new LeaseholdError(error.code, `${error.message}. Without that verb, ${remedy}`);
  const holder = classify(found);
  switch (holder?.kind) {
    case undefined:
    case 'pod':
      return error;
    case 'process':
      // The guard lets anybody revoke a session that has expired.
      return withRemedy(
        `revoke the holder's session once its TTL has passed: ${cmd`leasehold revoke ${holder.session} -n ${namespace}`}`,
      );
    case 'reservation': {
      const [{ command }] = endReservation(holder, namespace);
      if (command?.[1] !== 'unreserve') return error;
      return withRemedy(
        `end the reservation with the verb reserve, once ${holder.owner} has finished: ${commandText(command)}`,
      );
    }
  }
}

/** Returns undefined if the holder's annotation cannot be parsed. */
export function classify({ record, entry, session }: FoundHolder): Holder<EntryPod> | undefined {
  return entry && entryHolder({ entry, lock: record.lease.metadata.name }, session);
}

/**
 * Notifies the evicted holder by writing the challenge annotation on the holder's session Lease. The holder sees the
 * annotation at its next renewal, and rereads the lock. So the holder notices the loss even without a watch. Sends one
 * PATCH, and ignores errors. Revokes the session of a reservation instead.
 *
 * @returns whether the annotation was written
 */
export async function notifyHolder(
  { api, clock }: CasContext,
  holder: FoundHolder,
): Promise<boolean> {
  const { entry, session } = holder;
  if (!entry || session?.state !== 'present') return false;
  switch (sessionHolder(session).kind) {
    case 'process':
      return challenge(api, session, holder.id);
    case 'pod':
      return false;
    case 'reservation': {
      // No process would ever end this session. If the write fails, `doctor` reports the session.
      const revoked = asRevoked(session.lease, microTime(clock.wall()));
      await api.replace(revoked, { fieldManager: REVOKER.repair });
      return false;
    }
  }
}

async function challenge(
  api: CasContext['api'],
  session: PresentSession,
  attempt: string,
): Promise<boolean> {
  const { name, uid = '' } = session.lease.metadata;
  const annotations = { [CHALLENGE_ANNOTATION]: attempt };
  const limits = { fieldManager: REQUEST_FIELD_MANAGER };
  return (await api.patch(name, { metadata: { uid, annotations } }, limits)).kind === 'done';
}

/** Whether the session looked dead when it was shown to the user, but has been renewed since. */
async function hasRevived(
  casContext: CasContext,
  { entry, session }: FoundHolder,
): Promise<boolean> {
  if (!entry || session?.state !== 'present' || !isSilent(session)) return false;
  const now = await readSession(casContext, entry.session, entry.sessionUid);
  if (now.state !== 'present') return false;
  return heartbeat(now.lease, entry.sessionUid) !== heartbeat(session.lease, entry.sessionUid);
}

/**
 * Returns the ids of the dead waiters at the head of the queue. Granting the lock to a dead waiter would block the lock
 * for a TTL.
 */
async function deadWaiters(
  casContext: Pick<CasContext, 'api'>,
  record: LockRecord,
): Promise<ReadonlySet<string>> {
  const dead = new Set<string>();
  for (const entry of record.queue) {
    if (entry.session === '') break;
    const session = await readSession(casContext, entry.session, entry.sessionUid);
    if (!isKnownDead(session, entry.id)) break;
    dead.add(entry.id);
  }
  return dead;
}

/** Returns the change that removes one holder from the record, even if its entry is unreadable. */
function withoutHolder(
  record: LockRecord,
  id: string,
  isDead: (entry: Entry) => boolean,
): RecordChange {
  const unreadableHolders = record.unreadableHolders.filter((other) => other !== id);
  const settlement = settle({ ...record, unreadableHolders }, isDead, id);
  if (settlement.action === 'delete') return settlement;
  const annotations = { [HOLDER_PREFIX + id]: null };
  if (settlement.action === 'write') {
    return { ...settlement, annotations: { ...settlement.annotations, ...annotations } };
  }
  const holderIdentity = holderIdentityOf(record.holders);
  return { action: 'write', annotations, holderIdentity, granted: [], dropped: [] };
}

function outcomeOf(settlement: Settlement): ForcedRelease {
  const granted = settlement.action === 'write' ? settlement.granted : [];
  return { kind: 'released', granted, deleted: settlement.action === 'delete', confirmed: true };
}

/**
 * Builds the result for a holder that is already gone from the Lease. If `sent` is set, our own earlier write may have
 * removed the holder. Otherwise another client did.
 */
function resultIfRemoved(
  record: LockRecord | undefined,
  sent: Settlement | undefined,
): ForcedRelease {
  const holders = record?.holders ?? [];
  if (!sent) return { kind: 'gone', holders };
  const intended = new Set(sent.action === 'write' ? sent.granted.map(({ id }) => id) : []);
  const granted = holders.filter(({ id }) => intended.has(id));
  return { kind: 'released', granted, deleted: record === undefined, confirmed: false };
}
