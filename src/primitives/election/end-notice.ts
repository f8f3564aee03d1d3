import { isMissing } from '../../kube/outcome.ts';
import { WRITE_TIMEOUT_MS } from '../../kube/lease/lease-api.ts';
import { isFree, released } from '../../protocol/election-lease.ts';
import type { TermEnding } from '../../protocol/last-term.ts';
import { microTime, NAME_ANNOTATION, ROLE_LABEL, type Lease } from '../../protocol/lease.ts';
import { pause } from '../../util/clock.ts';
import type { ElectionContext } from './local-candidate.ts';

/** A watch reports only the last of several states that arrive together, so the notice must last for a while. */
const KEEP_NOTICE_MS = 500;

/**
 * Notifies the candidates that a term whose Lease was deleted has ended, by a free Lease that describes it as the last
 * term. See `DeletedTerm`. Call it only after the leader's work has stopped.
 *
 * Nothing is retried, because a failure only leaves the candidates with their wait. A write that arrives late is
 * harmless, because it names no holder, and only this term.
 *
 * @param term - the deleted Lease
 */
export async function writeEndNotice(
  { api, name, deps: { clock } }: ElectionContext,
  term: Lease,
  ending: TermEnding,
): Promise<void> {
  const until = clock.now() + WRITE_TIMEOUT_MS;
  const limits = () => ({ deadline: Math.max(1, until - clock.now()) });
  const withNotice = ({ metadata, spec }: Lease): Lease => {
    const ended = { ...spec, ...term.spec, leaseTransitions: spec?.leaseTransitions ?? 0 };
    return released({ metadata, spec: ended }, microTime(clock.wall()), ending);
  };
  const read = await api.get(name.lease, limits());
  if (read.kind === 'done' && isFreeReplacement(read.body, term))
    await api.replace(withNotice(read.body), limits());
  if (!isMissing(read)) return;
  const annotations = name.lease === name.original ? {} : { [NAME_ANNOTATION]: name.original };
  const metadata = { name: name.lease, namespace: api.namespace, annotations };
  const created = await api.create(withNotice({ metadata }), limits());
  if (created.kind !== 'done') return;
  await pause(clock, KEEP_NOTICE_MS);
  // An uninstall must not leave a Lease behind. The preconditions fail if a candidate has taken the Lease.
  await api.remove(created.body, limits());
}

function isFreeReplacement(lease: Lease, term: Lease): boolean {
  const isElection = lease.metadata.labels?.[ROLE_LABEL] === undefined && !lease.spec?.strategy;
  return isElection && isFree(lease) && lease.metadata.uid !== term.metadata.uid;
}
