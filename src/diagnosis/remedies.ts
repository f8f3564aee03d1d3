import type { RemedyStep } from './problem.ts';

export interface ProcessRef {
  readonly session: string;
  readonly process: string | null;
  readonly pod: string | null;
}

export function processName({ pod, process, session }: ProcessRef): string {
  return pod ?? process ?? session;
}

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
