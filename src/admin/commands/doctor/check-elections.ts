import type { Snapshot } from '../../../inspect/snapshot.ts';
import { durationText } from '../../../util/text.ts';
import type { Finding } from './finding.ts';

/** Finds elections that pay for a long `leaseDuration` with a slow failover, but do not outlast an outage by it. */
export function checkElections({ facts }: Snapshot): Finding[] {
  return facts.flatMap((fact): Finding[] => {
    if (fact.kind !== 'election' || !fact.timing) return [];
    const { name, namespace, durationSeconds } = fact;
    const renewDeadlineSeconds = fact.timing.validForMs / 1_000;
    if (renewDeadlineSeconds >= durationSeconds / 2) return [];
    const ttl = `${durationSeconds}s`;
    return [
      {
        check: 'election-ttl',
        level: 'warning',
        message: `election ${name} has a leaseDuration of ${durationText(durationSeconds)}, but its leader stops after ${durationText(renewDeadlineSeconds)} without the API server`,
        remedy: `unless its work needs the difference to stop, replace the election's durations with the option ttl: '${ttl}', or the flag --ttl ${ttl}`,
        data: {
          namespace,
          election: name,
          leaseDurationSeconds: durationSeconds,
          renewDeadlineSeconds,
        },
      },
    ];
  });
}
