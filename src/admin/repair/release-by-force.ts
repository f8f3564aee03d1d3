import type { Entry } from '../../protocol/entry.ts';
import { CHALLENGE_ANNOTATION } from '../../protocol/lease.ts';
import { guardSaysAlive } from '../../kube/principal.ts';
import { HOLDER_PREFIX, parseRecord, type LockRecord, recordIn } from '../../protocol/record.ts';
import {
  holderIdentityOf,
  settle,
  type RecordChange,
  type Settlement,
} from '../../protocol/settle.ts';
import { ASKER, REVOKER } from '../../kube/lease/lease-api.ts';
import { writeRecord } from '../../kube/lease/write-record.ts';
import { errorOf, foundBy } from '../../kube/status-error.ts';
import { heartbeat } from '../../protocol/session-lease.ts';
import { compareAndSwap, type Workshop } from '../../kube/lease/compare-and-swap.ts';
import {
  isKnownDead,
  readSession,
  type PresentSession,
  type SessionState,
} from '../../session/session-state.ts';

/** One holder of a lock, as the user saw it. */
export interface Holder {
  readonly record: LockRecord;
  readonly id: string;
  /** Undefined if its annotation cannot be read. */
  readonly entry: Entry | undefined;
  /** Undefined if there is no entry. */
  readonly session: SessionState | undefined;
}

export type Released =
  | {
      readonly kind: 'released';
      readonly granted: readonly Entry[];
      /** Nobody was left, so the Lease was deleted. */
      readonly deleted: boolean;
      /** False if the answer was lost. The attempt is not in the record any more, for whatever reason. */
      readonly confirmed: boolean;
    }
  /** The attempt did not hold the lock any more, so nothing was changed. */
  | { readonly kind: 'gone'; readonly holders: readonly Entry[] }
  /** The session was silent and renews again, so nothing was changed. */
  | { readonly kind: 'revived' };

/**
 * Finds the holder of a lock and the state of its session. Sends two GETs.
 *
 * @param attempt - which holder, if there are several or it cannot be read
 * @returns no `record` if the lock is free; no `holder` if that is not clear
 * @throws LeaseholdError `FOREIGN_LEASE`, or if the Lease cannot be read
 */
export async function findHolder(
  workshop: Workshop,
  lock: string,
  attempt?: string,
): Promise<{ record: LockRecord | undefined; holder: Holder | undefined }> {
  const read = foundBy(await workshop.api.get(lock), `lock ${lock}`);
  if (!read) return { record: undefined, holder: undefined };
  const record = parseRecord(read.body);
  const ids = holderIds(record);
  const wanted = attempt === undefined ? ids : ids.filter((id) => id === attempt);
  const [id, another] = wanted;
  if (id === undefined || another !== undefined) return { record, holder: undefined };
  const entry = record.holders.find((holder) => holder.id === id);
  const session =
    entry && entry.session !== ''
      ? await readSession(workshop, entry.session, entry.sessionUid)
      : undefined;
  return { record, holder: { record, id, entry, session } };
}

/** The attempt ids of all holders, including those that cannot be read. */
export function holderIds(record: LockRecord): string[] {
  return [...record.holders.map(({ id }) => id), ...record.unreadableHolders];
}

/**
 * Removes one holder from the record and grants the lock to the next waiter in one write. This
 * steals the lock, as the holder's process may be at work. Other holders keep it.
 *
 * Sends a GET for the session and for each waiter up to the first one that may live, and one PUT or
 * DELETE. Call {@link tellHolder} after it.
 *
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export async function releaseHolder(workshop: Workshop, holder: Holder): Promise<Released> {
  if (await hasRevived(workshop, holder)) return { kind: 'revived' };
  const { session } = holder;
  const lives = session?.state === 'present' && !isKnownDead(session, holder.id);
  const lock = holder.record.lease.metadata.name;
  const dead = await deadWaiters(workshop, holder.record);
  const isDead = (entry: Entry): boolean => dead.has(entry.id);
  let sent: Settlement | undefined;
  let isOut = false;
  return compareAndSwap<Released>(workshop, lock, holder.record, (lease, inDoubt) => {
    // A Lease that has been replaced by something else is held by nobody.
    const record = recordIn(lease);
    if (!lease || !record || !holderIds(record).includes(holder.id)) {
      return { result: afterwards(record, inDoubt || isOut ? sent : undefined) };
    }
    const settlement = without(record, holder.id, isDead);
    sent = settlement;
    return {
      write: async () => {
        const { outcome, lease: left } = await writeRecord(
          workshop,
          record,
          settlement,
          REVOKER.repair,
        );
        // The guard wants two writes, and the first one has removed the holder.
        if (left) isOut = true;
        // The guard refuses this as long as the session lives, so do not retry.
        if (lives && outcome.kind === 'refused' && guardSaysAlive(outcome.message)) {
          throw errorOf(outcome, `release lock ${lock}`);
        }
        return outcome;
      },
      done: () => outcomeOf(settlement),
    };
  });
}

/**
 * Asks the process that has lost the lock to read the record. If it does not watch the lock, it
 * notices at its next renewal, within a third of the TTL. Errors are ignored. Sends one PATCH.
 *
 * @returns whether the process was asked
 */
export async function tellHolder({ api }: Workshop, holder: Holder): Promise<boolean> {
  const { entry, session } = holder;
  if (!entry || session?.state !== 'present') return false;
  const { name, uid = '' } = session.lease.metadata;
  const annotations = { [CHALLENGE_ANNOTATION]: holder.id };
  const limits = { fieldManager: ASKER };
  return (await api.patch(name, { metadata: { uid, annotations } }, limits)).kind === 'done';
}

/** Whether the session was silent when the user decided, and has renewed since. */
async function hasRevived(workshop: Workshop, { entry, session }: Holder): Promise<boolean> {
  if (!entry || session?.state !== 'present' || !isSilent(session)) return false;
  const now = await readSession(workshop, entry.session, entry.sessionUid);
  if (now.state !== 'present') return false;
  return heartbeat(now.lease, entry.sessionUid) !== heartbeat(session.lease, entry.sessionUid);
}

/** Whether the session has not renewed for longer than a living process takes. */
export function isSilent(session: PresentSession): boolean {
  return session.renewedAgo !== undefined && session.renewedAgo > session.ttl / 3 + 2_000;
}

/** Waiters at the head of the queue that are surely dead. A grant to one of them would cost a TTL. */
async function deadWaiters(
  workshop: Pick<Workshop, 'api'>,
  record: LockRecord,
): Promise<ReadonlySet<string>> {
  const dead = new Set<string>();
  for (const entry of record.queue) {
    if (entry.session === '') break;
    const session = await readSession(workshop, entry.session, entry.sessionUid);
    if (!isKnownDead(session, entry.id)) break;
    dead.add(entry.id);
  }
  return dead;
}

/** The record without one holder, whose entry need not be readable. */
function without(record: LockRecord, id: string, isDead: (entry: Entry) => boolean): RecordChange {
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

function outcomeOf(settlement: Settlement): Released {
  const granted = settlement.action === 'write' ? settlement.granted : [];
  return { kind: 'released', granted, deleted: settlement.action === 'delete', confirmed: true };
}

/** The result if the attempt is not in the record: this call has removed it, or somebody else has. */
function afterwards(record: LockRecord | undefined, sent: Settlement | undefined): Released {
  const holders = record?.holders ?? [];
  if (!sent) return { kind: 'gone', holders };
  const meant = new Set(sent.action === 'write' ? sent.granted.map(({ id }) => id) : []);
  const granted = holders.filter(({ id }) => meant.has(id));
  return { kind: 'released', granted, deleted: record === undefined, confirmed: false };
}
