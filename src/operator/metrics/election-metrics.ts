import type { ComputedMetric, Sample } from '../../cli-runtime/metrics/computed.ts';
import type {
  ElectionObserver,
  ElectionStatus,
} from '../controllers/elections/election-observer.ts';
import { NAMESPACE_LABELS, namespaceLabels } from './namespace-labels.ts';

const LABELS = [...NAMESPACE_LABELS, 'election'];

/** Registers the metrics of the applications' elections. */
export function observeElections(
  gauge: ComputedMetric,
  counter: ComputedMetric,
  observer: ElectionObserver,
): void {
  const labelsOf = ({ namespace, lease }: ElectionStatus): Sample[0] => ({
    ...namespaceLabels(namespace),
    election: lease,
  });
  const each = (value: (election: ElectionStatus) => number) => (): Sample[] =>
    observer.elections.map((one) => [labelsOf(one), value(one)]);
  gauge('leasehold_election_info', 'The leader of an election.', [...LABELS, 'leader'], () =>
    observer.elections.flatMap((one): Sample[] =>
      one.leader === undefined ? [] : [[{ ...labelsOf(one), leader: one.leader }, 1]],
    ),
  );
  gauge(
    'leasehold_election_leaderless_seconds',
    'For how long an election has had no leader although its application has Pods; otherwise 0.',
    LABELS,
    each(({ leaderlessSeconds }) => leaderlessSeconds),
  );
  counter(
    'leasehold_election_transitions_total',
    'Changes of the leader, as the Lease counts them.',
    LABELS,
    each(({ transitions }) => transitions),
  );
  counter(
    'leasehold_election_crashes_total',
    'Terms that ended with a crash in the Pod of the leader; at most one in 30 s.',
    LABELS,
    each(({ crashes }) => crashes),
  );
  gauge('leasehold_elections_omitted', 'Elections beyond the limit of series.', [], () => [
    [{}, observer.omitted],
  ]);
}
