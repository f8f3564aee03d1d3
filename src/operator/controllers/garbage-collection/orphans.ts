import { ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { renewedAtServer } from '../../../protocol/session-lease.ts';
import { listLeases, type Context } from '../../context.ts';

const SILENT_MS = 3_600_000;
const SILENT_DURATIONS = 10;

/** Reports Leases of other programs whose holder has stopped renewing. Each is reported once and never changed. */
export class Orphans {
  readonly #parts: Context;
  /** Orphans of the last look, with their last renewal. */
  #known = new Set<string>();

  constructor(parts: Context) {
    this.#parts = parts;
  }

  /** Sends a paged LIST for each namespace. */
  async look(signal: AbortSignal): Promise<void> {
    const { clock, namespaces, report } = this.#parts;
    const known = new Set<string>();
    for (const namespace of namespaces) {
      const scope = { namespace, selector: `!${ROLE_LABEL}` };
      const what = 'read the Leases of other programs';
      const listed = await listLeases(this.#parts, what, scope, held, signal);
      if (signal.aborted) return;
      if (!listed) {
        const prefix = namespace === undefined ? '' : `${namespace}/`;
        for (const key of this.#known) if (key.startsWith(prefix)) known.add(key);
        continue;
      }
      for (const { renewedAt, mostSilentMs, ...orphan } of listed.leases) {
        const silentMs = (listed.serverTime ?? clock.wall()) - renewedAt;
        if (silentMs <= mostSilentMs) continue;
        const key = `${orphan.namespace}/${orphan.lease} ${orphan.holder} ${String(renewedAt)}`;
        known.add(key);
        if (!this.#known.has(key)) report({ type: 'orphan', ...orphan, silentMs });
      }
    }
    this.#known = known;
  }
}

function held({ metadata, spec }: Lease) {
  const { name, namespace = '' } = metadata;
  const holder = spec?.holderIdentity ?? '';
  const renewedAt = renewedAtServer({ metadata });
  if (holder === '' || renewedAt === undefined) return undefined;
  const durationMs = (spec?.leaseDurationSeconds ?? 0) * 1_000;
  // A holder that was silent for less still counts as alive.
  const mostSilentMs = Math.max(SILENT_MS, SILENT_DURATIONS * durationMs);
  return { namespace, lease: name, holder, renewedAt, mostSilentMs };
}
