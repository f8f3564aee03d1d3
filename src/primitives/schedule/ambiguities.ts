import { hasAmbiguousWeekdays, kubernetesEquivalent } from '../../protocol/cron-dialects.ts';
import { springDifference } from '../../protocol/spring-cron.ts';
import { checkedZone } from '../../protocol/ticks.ts';

/** Explains how a valid schedule may mean other times than its author expects, and what to write instead. */
export function ambiguityOf(cron: string, timeZone = 'UTC'): string | undefined {
  return cronAmbiguity(cron) ?? zoneAmbiguity(timeZone);
}

function cronAmbiguity(cron: string): string | undefined {
  const quoted = JSON.stringify(cron);
  if (hasAmbiguousWeekdays(cron)) {
    return `1 is Monday in ${quoted}, and Sunday in Quartz: write names, such as MON`;
  }
  const equivalent = kubernetesEquivalent(cron);
  if (equivalent !== undefined) {
    return `${quoted} may run on other days than in a Kubernetes CronJob: for the CronJob's days, write '${equivalent}'. Otherwise, write the days without a step`;
  }
  const difference = springDifference(cron);
  return difference && `${quoted} ${difference}`;
}

/** `Intl` accepts abbreviations, but often for another place: BST is Bangladesh, and EST has no summer time. */
function zoneAmbiguity(timeZone: string): string | undefined {
  if (!/^(?!UTC|GMT)[A-Z]{3}$/i.test(timeZone)) return undefined;
  return `timeZone ${JSON.stringify(timeZone)} is an abbreviation, which would be read as ${checkedZone(timeZone)}: write the IANA name of the zone that you mean, in the form Area/City`;
}
