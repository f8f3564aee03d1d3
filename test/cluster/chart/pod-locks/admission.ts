import type { ApiResponse } from '../../../../harness/cluster/client.ts';
import { sharedCluster } from '../../../../harness/cluster/shared.ts';
import { isBefore, serverVersion } from '../../../../harness/cluster/version.ts';

export const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
/** Whether the API server under test has mutating admission policies. */
export const canMutate = !isBefore(await serverVersion(await sharedCluster()), '1.36');

/** The messages of the admission policies that warned in a response. */
export function warningsOf({ headers }: ApiResponse<unknown>): string[] {
  const header = Buffer.from(headers.warning ?? '', 'latin1').toString();
  const warnings = header.matchAll(/ with binding '[^']+': ((?:[^"\\]|\\.)*)"/g);
  return [...warnings].map(([, quoted = '']) => quoted.replaceAll(/\\(.)/g, '$1'));
}

/** The arguments that follow `start` in a message, up to a semicolon or the end of the line. */
export function argumentsAfter(start: string, message: string): string[] {
  const [command] = message.split(start)[1]?.split(/[;\n]/) ?? [];
  if (command === undefined) throw new Error(`"${start}" is missing in: ${message}`);
  return command.trim().replaceAll("'", '').split(' ');
}

/** Returns what Helm or kubectl printed as it failed, or undefined if it succeeded. */
export function failureOf(command: Promise<unknown>): Promise<string | undefined> {
  return command.then(
    () => undefined,
    (error: unknown) => (error as { stderr: string }).stderr,
  );
}
