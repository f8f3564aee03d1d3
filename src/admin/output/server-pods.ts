import { serverPodCommands } from '../../diagnosis/lock-servers.ts';
import { commandText } from '../../cli-runtime/output/command-line.ts';

/** Returns kubectl commands that list and scale the Pods of a lock server. */
export function serverPods(
  server: string,
  namespace: string,
): { readonly show: string; readonly add: string } {
  const { show, add } = serverPodCommands(server, namespace);
  return { show: commandText(show), add: commandText(add) };
}
