import { cmd } from '../../../cli-runtime/output/command-line.ts';
import { shellWord } from '../../../cli-runtime/output/escape.ts';
import type { PresentOwners } from './present-owners.ts';

/** Suggests no `unreserve` command: after a `reserve` that has timed out, the present owners are other pipelines. */
export function presentOwnersLines(
  { reserved, waiting, isTruncated }: PresentOwners,
  lock: string,
  namespace: string,
): string[] {
  const lines = [
    ...reserved.map((owner) => `  reserved with --owner ${shellWord(owner)}`),
    ...waiting.map((owner) => `  waiting with --owner ${shellWord(owner)}`),
    ...(isTruncated
      ? [`  for all owners, run: ${cmd`leasehold describe ${lock} -n ${namespace}`}`]
      : []),
  ];
  if (lines.length === 0) return [];
  return ['the lock has other owners. If you meant one of them, use its exact spelling:', ...lines];
}

export function missingRoleText(namespace: string): string {
  return `the guard requires the RBAC verb reserve on leases: bind the ClusterRole leasehold-guard-reserve in namespace ${namespace} (docs/operations/guard.md#reservations)`;
}
