import { durationText } from '../util/text.ts';
import type { Problem } from './problem.ts';

interface ObservedElection {
  readonly namespace: string;
  readonly name: string;
  readonly lease: string;
  readonly state: 'led' | 'free' | 'overdue';
  readonly leader: string | null;
  readonly renewedAgoSeconds: number | null;
}

export function diagnoseElection(election: ObservedElection): Problem<'no-leader'>[] {
  const { namespace, name, lease, state, leader, renewedAgoSeconds } = election;
  if (state !== 'overdue') return [];
  return [
    {
      kind: 'no-leader',
      severity: 'warning',
      cause: `election ${name} has no leader: ${leader ?? 'the previous leader'} last renewed the Lease ${durationText(renewedAgoSeconds ?? 0)} ago, and no candidate takes over`,
      remedy: [
        {
          text: 'check whether any candidate is running',
          command: ['kubectl', 'get', 'pods', '-n', namespace],
        },
        {
          text: 'only if the application was removed permanently, delete the Lease',
          command: ['kubectl', 'delete', 'lease', lease, '-n', namespace],
        },
      ],
    },
  ];
}
