import { durationText } from '../util/text.ts';
import type { Problem } from './problem.ts';

/** For this long, a leader that was replaced without resigning is reported. */
const TAKEOVER_SECONDS = 600;

interface ObservedElection {
  readonly namespace: string;
  readonly name: string;
  readonly lease: string;
  readonly state: 'led' | 'free' | 'overdue';
  readonly leader: string | null;
  readonly renewedAgoSeconds: number | null;
  readonly last: {
    readonly leader: string;
    readonly reason: string;
    readonly endedAgoSeconds: number;
  } | null;
}

export type ElectionProblem = Problem<'no-leader' | 'taken-over'>;

export function diagnoseElection(election: ObservedElection): ElectionProblem[] {
  return [...withoutLeader(election), ...takenOver(election)];
}

function withoutLeader(election: ObservedElection): ElectionProblem[] {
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

/** The election is not stuck, but its former leader may still act. */
function takenOver({ name, state, leader, last }: ObservedElection): ElectionProblem[] {
  if (state !== 'led' || last?.reason !== 'silent' || last.endedAgoSeconds > TAKEOVER_SECONDS)
    return [];
  // A leader that has won again after an outage is not its own rival.
  if (last.leader === leader) return [];
  return [
    {
      kind: 'taken-over',
      severity: 'warning',
      cause: `election ${name} was taken over by ${leader ?? 'another candidate'}, because its leader ${last.leader} stopped renewing`,
      remedy: [{ text: `if ${last.leader} still acts as the leader, restart it` }],
    },
  ];
}
