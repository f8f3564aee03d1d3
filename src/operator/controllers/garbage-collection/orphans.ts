import { ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { renewedAtServer } from '../../../protocol/session-lease.ts';
import { listLeases, type Context } from '../../context.ts';

const MIN_SILENCE_MS = 3_600_000;
const MIN_SILENT_DURATIONS = 10;

/**
 * Reports orphans: Leases that are not leasehold sessions, locks or state, and whose holder has stopped renewing. Each
 * orphan is reported once, and is never modified.
 */
export class Orphans {
  readonly #context: Context;
  /** The orphans that the last scan found. Each key includes the Lease, its holder and its last renewal time. */
  #known = new Set<string>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Sends a paged LIST for each namespace. */
  async scan(signal: AbortSignal): Promise<void> {
    const { clock, namespaces, report } = this.#context;
    const known = new Set<string>();
    for (const namespace of namespaces) {
      const scope = { namespace, selector: `!${ROLE_LABEL}` };
      const what = 'read the Leases of other programs';
      const listed = await listLeases(this.#context, what, scope, heldLease, signal);
      if (signal.aborted) return;
      if (!listed) {
        const prefix = namespace === undefined ? '' : `${namespace}/`;
        for (const key of this.#known) if (key.startsWith(prefix)) known.add(key);
        continue;
      }
      for (const { renewedAt, maxSilentMs, ...orphan } of listed.leases) {
        const silentMs = (listed.serverTime ?? clock.wall()) - renewedAt;
        if (silentMs <= maxSilentMs) continue;
        const key = `${orphan.namespace}/${orphan.lease} ${orphan.holder} ${renewedAt}`;
        known.add(key);
        if (!this.#known.has(key)) report({ type: 'orphan', ...orphan, silentMs });
      }
    }
    this.#known = known;
  }
}

function heldLease({ metadata, spec }: Lease) {
  const { name, namespace = '' } = metadata;
  const holder = spec?.holderIdentity ?? '';
  const renewedAt = renewedAtServer({ metadata });
  if (holder === '' || renewedAt === undefined) return undefined;
  const durationMs = (spec?.leaseDurationSeconds ?? 0) * 1_000;
  // A holder that has renewed within this time still counts as alive.
  const maxSilentMs = Math.max(MIN_SILENCE_MS, MIN_SILENT_DURATIONS * durationMs);
  return { namespace, lease: name, holder, renewedAt, maxSilentMs };
}
