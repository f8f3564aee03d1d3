import type { Entry } from '../protocol/entry.ts';
import type { Reservation } from '../protocol/reservation.ts';
import type { ProcessHolder } from './holder/holder.ts';
import { processName } from './holder/name.ts';
import type { Command, RemedyStep } from './problem.ts';

export type ProcessRef = Omit<ProcessHolder, 'kind'>;

export function stopProcess(text: string, process: ProcessRef, namespace: string): RemedyStep {
  return process.pod === null
    ? { text: `${text}: terminate process ${processName(process)}` }
    : { text, command: ['kubectl', 'delete', 'pod', process.pod, '-n', namespace] };
}

/** Without the flag `--now`, the command first watches whether the session renews. */
export function revokeSession(
  session: string,
  namespace: string,
  ...flags: '--now'[]
): Required<RemedyStep> {
  return {
    text: 'if the process has exited, revoke its session',
    command: ['leasehold', 'revoke', session, ...flags, '-n', namespace],
  };
}

export function unreserveCommand(
  { lock, owner }: Pick<Reservation, 'lock' | 'owner'>,
  namespace: string,
): Command {
  return ['leasehold', 'unreserve', lock, '--owner', owner, '-n', namespace];
}

/** Changes the limit of this entry. It names the entry's number, because other users of the semaphore may state another. */
export function resizeCommand(
  lease: string,
  namespace: string,
  permits: number,
  { of = 1 }: Pick<Entry, 'of'>,
): Command {
  const flags = ['--permits', String(permits), '--stated', String(of)];
  return ['leasehold', 'resize', lease, ...flags, '-n', namespace];
}
