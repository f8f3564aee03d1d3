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

/** Separate from {@link diagnoseElection}, because the election is not stuck. Only its former leader may still act. */
export function diagnoseTakeover({
  state,
  leader,
  last,
}: ObservedElection): Problem<'taken-over'>[] {
  if (state !== 'led' || last?.reason !== 'silent' || last.endedAgoSeconds > TAKEOVER_SECONDS)
    return [];
  return [
    {
      kind: 'taken-over',
      severity: 'warning',
      cause: `${leader ?? 'another candidate'} leads. ${last.leader} stopped renewing`,
      remedy: [{ text: `if ${last.leader} still acts as the leader, restart it` }],
    },
  ];
}
