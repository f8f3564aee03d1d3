import { cmd } from '../../cli-runtime/output/command-line.ts';
import { printable, shellWord } from '../../cli-runtime/output/escape.ts';
import { visibleName } from '../../util/invisible-characters.ts';
import type { PresentOwners } from './present-owners.ts';

/** Returns a warning if nobody would type the owner as it is stored. */
export function ownerWarning(owner: string): string | undefined {
  if (visibleName(owner) === owner && printable(owner) === owner) return undefined;
  const shell = printable(owner) === owner ? '' : ', which needs bash or zsh';
  return `warning: the owner has invisible characters, so unreserve matches it only as --owner ${shellWord(owner)}${shell}. Remove them from new reservations`;
}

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
