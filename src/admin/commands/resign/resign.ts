import { pause } from '../../../util/clock.ts';
import {
  hasTerms,
  checkElection,
  isFree,
  released,
  resignRequest,
  termOf,
  withResignRequest,
} from '../../../protocol/election-lease.ts';
import { lastTerm } from '../../../protocol/last-term.ts';
import { LeaseholdError } from '../../../util/errors.ts';
import { microTime, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { REQUEST_FIELD_MANAGER } from '../../../kube/lease/lease-api.ts';
import { isMissing } from '../../../kube/outcome.ts';
import { errorOf, unlessNotFound, isTemporary } from '../../../kube/status-error.ts';
import { compareAndSwap, type CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { invocation } from '../../../cli-runtime/output/command-line.ts';

/** A leader's term, as it was shown to the user. */
export interface ShownTerm {
  readonly lease: Lease;
  /** The API server's time when it returned the Lease, in milliseconds since the epoch. */
  readonly serverTime: number | undefined;
}

export type ResignWriteResult =
  /**
   * The write succeeded. `lease` now contains the resignation request. After a forced resignation, `lease` has no
   * leader instead.
   */
  | { readonly kind: 'written'; readonly lease: Lease }
  /**
   * The term has already ended. `inDoubt` is true if one of our earlier writes got no response. That write may have
   * ended the term.
   */
  | { readonly kind: 'over'; readonly lease: Lease | undefined; readonly inDoubt: boolean };

export type ResignationResult =
  | {
      /** `replaced`: the term has ended, but nothing shows that the leader has stopped its work. */
      readonly kind: 'resigned' | 'replaced';
      /** The Lease with the next leader. Undefined if no successor appeared in time. */
      readonly lease: Lease | undefined;
    }
  | {
      readonly kind: 'still-leads';
      /** Whether the leader has renewed since the resignation request was written. */
      readonly renewed: boolean;
    };

const POLL_INTERVAL_MS = 200;

/**
 * Reads the current term of an election, or the last term if there is no leader. Sends one GET.
 *
 * @returns undefined if there is no Lease
 * @throws LeaseholdError `FOREIGN_LEASE` if the Lease is a lock or a session, or uses Kubernetes' coordinated leader
 *   election; another code if the Lease cannot be read
 */
export async function findLeader(
  casContext: CasContext,
  name: string,
): Promise<ShownTerm | undefined> {
  const read = unlessNotFound(await casContext.api.get(name), `election ${name}`);
  if (!read) return undefined;
  const lease = read.body;
  const role = lease.metadata.labels?.[ROLE_LABEL];
  if (role !== undefined) {
    throw new LeaseholdError(
      'FOREIGN_LEASE',
      `Lease ${name} is a ${role} of leasehold, not an election${role === 'lock' ? `: see ${invocation().program} release` : role === 'session' ? `: see ${invocation().program} revoke` : ''}`,
    );
  }
  checkElection(lease);
  if (!hasTerms(lease)) {
    throw new LeaseholdError(
      'FOREIGN_LEASE',
      `Lease ${name} has no spec.acquireTime, so it is a heartbeat, not an election`,
    );
  }
  return { lease, serverTime: read.serverTime };
}

/**
 * Asks the leader of this term to resign, by annotating the Lease. The request has no effect on later terms.
 *
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export function requestResignation(
  casContext: CasContext,
  term: ShownTerm,
  to: string | undefined,
): Promise<ResignWriteResult> {
  return rewrite(casContext, term, (lease) => {
    const wanted = withResignRequest(lease, to);
    // Skip the write if the Lease already contains the same request, from an earlier retry or from another client.
    const requested = resignRequest(lease);
    return requested && requested.transferTo === to ? undefined : wanted;
  });
}

/**
 * Releases the Lease on behalf of the leader, with the same write as client-go. The leader is not notified. So there
 * may be two leaders until the old leader notices the change.
 *
 * @throws LeaseholdError if the write fails, or its result is unknown
 */
export function forceResign(
  casContext: CasContext,
  term: ShownTerm,
  to: string | undefined,
): Promise<ResignWriteResult> {
  return rewrite(casContext, term, (lease) =>
    released(lease, microTime(casContext.clock.wall()), 'forced', to),
  );
}

/**
 * Waits until the term has ended, and then until there is a new leader. Sends a GET every 200 ms.
 *
 * @param requested - the Lease as it was after the resignation request
 * @param times - in milliseconds: `timeout` limits the whole wait, and `settle` limits the wait for the next leader
 * @throws LeaseholdError if the Lease cannot be read. Temporary errors are thrown only after the timeout
 */
export async function awaitResignation(
  { api, clock }: CasContext,
  shown: ShownTerm,
  requested: Lease,
  times: { timeout: number; settle: number },
): Promise<ResignationResult> {
  const until = clock.now() + times.timeout;
  let successorUntil: number | undefined;
  let renewed = false;
  let kind: 'resigned' | 'replaced' | undefined;
  for (;;) {
    const read = await api.get(requested.metadata.name);
    const now = clock.now();
    if (read.kind === 'done' && isSameTerm(read.body, shown.lease)) {
      renewed = read.body.spec?.renewTime !== requested.spec?.renewTime;
    } else if (read.kind === 'done' || isMissing(read)) {
      const lease = read.kind === 'done' ? read.body : undefined;
      kind ??= lease && !hasLeaderStopped(lease) ? 'replaced' : 'resigned';
      successorUntil ??= Math.min(until, now + times.settle);
      const leads = lease !== undefined && !isFree(lease);
      if (leads || now >= successorUntil) {
        return { kind, lease: leads ? lease : undefined };
      }
    } else if (!isTemporary(read) || now >= until) {
      throw errorOf(read, `see who leads election ${requested.metadata.name} now`);
    }
    if (now >= until) return { kind: 'still-leads', renewed };
    await pause(clock, Math.min(POLL_INTERVAL_MS, Math.max(1, until - now)));
  }
}

/** Whether the last leader has released the Lease after its work, or is known to have exited. */
function hasLeaderStopped(lease: Lease): boolean {
  const reason = lastTerm(lease)?.reason;
  // Other libraries store no reason. They empty the Lease when they release it, but not in a takeover.
  return reason === undefined ? isFree(lease) : reason !== 'silent' && reason !== 'forced';
}

function rewrite(
  casContext: CasContext,
  { lease: shown }: ShownTerm,
  next: (lease: Lease) => Lease | undefined,
): Promise<ResignWriteResult> {
  const { name } = shown.metadata;
  return compareAndSwap<ResignWriteResult>(casContext, name, { lease: shown }, (lease, inDoubt) => {
    if (!lease || !isSameTerm(lease, shown)) {
      return { result: { kind: 'over', lease, inDoubt } };
    }
    const wanted = next(lease);
    if (!wanted) return { result: { kind: 'written', lease } };
    return {
      write: () => casContext.api.replace(wanted, { fieldManager: REQUEST_FIELD_MANAGER }),
      done: (response) => ({ kind: 'written', lease: response as Lease }),
    };
  });
}

/**
 * Whether both Leases have the same UID, leader and term. `acquireTime` distinguishes the terms of a recreated Lease.
 */
function isSameTerm(lease: Lease, shown: Lease): boolean {
  return (
    lease.metadata.uid === shown.metadata.uid &&
    termOf(lease) === termOf(shown) &&
    lease.spec?.acquireTime === shown.spec?.acquireTime
  );
}
