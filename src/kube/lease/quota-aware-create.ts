import { isMissing, type LeaseOutcome, type Refused } from '../outcome.ts';
import { isQuotaDenial } from '../rejection.ts';
import { HEDGED } from '../transport/hedging.ts';
import type { LeaseApi } from './lease-api.ts';
import { QuotaLag } from './quota-lag.ts';

const MAX_NAMES = 1_000;

type Operations = Pick<LeaseApi, 'create' | 'get' | 'remove'>;

/**
 * Makes `create` work under a ResourceQuota on Leases. Quota admission runs before the API server finds that the name
 * exists. So each such CREATE uses up quota until the next recount, and a full quota hides the 409.
 */
export function withQuotaAwareCreate({
  create,
  get,
  remove,
}: Operations): Operations & Pick<LeaseApi, 'quotaLag'> {
  const quotaLag = new QuotaLag();
  /** The names whose last CREATE found an existing Lease that this process has not seen deleted, oldest first. */
  const existing = new Set<string>();
  const remember = (name: string): void => {
    existing.add(name);
    const [oldest = name] = existing;
    if (existing.size > MAX_NAMES) existing.delete(oldest);
  };
  const createUnlessFound: LeaseApi['create'] = async (lease, limits): Promise<LeaseOutcome> => {
    const { name } = lease.metadata;
    // The hedge of a read leaves no write in doubt.
    const readLimits = limits?.hedging ? { ...limits, ...HEDGED } : limits;
    if (existing.has(name)) {
      const read = await get(name, readLimits);
      if (read.kind === 'done') return alreadyExists(name);
      if (!isMissing(read)) return read.kind === 'unknown' ? { ...read, sent: false } : read;
      existing.delete(name);
    }
    const created = await create(lease, limits);
    if (created.kind === 'done') quotaLag.onCreated();
    if (created.kind !== 'refused') return created;
    if (created.reason === 'AlreadyExists') remember(name);
    if (!isQuotaDenial(created) || (await get(name, readLimits)).kind !== 'done') return created;
    remember(name);
    return alreadyExists(name);
  };
  return {
    quotaLag,
    create: createUnlessFound,
    get(name, limits) {
      const read = get(name, limits);
      if (!existing.has(name)) return read;
      return read.then((outcome) => {
        if (isMissing(outcome)) existing.delete(name);
        return outcome;
      });
    },
    remove(lease, limits) {
      existing.delete(lease.metadata.name);
      return remove(lease, limits);
    },
  };
}

function alreadyExists(name: string): Refused {
  const message = `leases.coordination.k8s.io "${name}" already exists`;
  return {
    kind: 'refused',
    status: 409,
    reason: 'AlreadyExists',
    message,
    causes: [],
    retryAfter: undefined,
  };
}
