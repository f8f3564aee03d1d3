import type { ChildProcess } from 'node:child_process';
// On Windows, Node's own `spawn` cannot start a batch file, such as `npm.cmd`.
import { spawn } from 'cross-spawn';
import { notStarted } from '../../../cli-runtime/exit-code-of.ts';
import { exitCodeOf, forwardSignals } from '../../../supervisor/application.ts';

/** Environment variables that can lead a client to another cluster. */
const CLUSTER_VARIABLES: ReadonlySet<string> = new Set([
  'KUBECONFIG',
  // In a Pod, such as a CI runner, a client rejects a `KUBECONFIG` that names another cluster.
  'KUBERNETES_SERVICE_HOST',
  'KUBERNETES_SERVICE_PORT',
  // Other Kubernetes clients and Helm take the API server's address from these.
  'KUBERNETES_MASTER',
  'HELM_KUBEAPISERVER',
  // A sidecar that is already running uses its own cluster.
  'LEASEHOLD_URL',
]);

/**
 * Runs the command of `leasehold dev`, and resolves with its exit code. The command needs no supervisor, because the
 * API server stops with it.
 *
 * @param stop - sends SIGTERM to the command when it aborts
 */
export async function runLocalCommand(
  [command = '', ...args]: readonly string[],
  kubeconfig: string,
  stop: AbortSignal,
): Promise<number> {
  let child: ChildProcess | undefined;
  forwardSignals(() => child);
  try {
    const env = localEnvironment(kubeconfig);
    child = spawn(command, args, { stdio: 'inherit', env, signal: stop });
  } catch (error) {
    return notStarted(command, error as NodeJS.ErrnoException);
  }
  return exitCodeOf(child, command);
}

function localEnvironment(kubeconfig: string): NodeJS.ProcessEnv {
  // The names are case-insensitive on Windows.
  const inherited = Object.entries(process.env).filter(
    ([name]) => !CLUSTER_VARIABLES.has(name.toUpperCase()),
  );
  return { ...Object.fromEntries(inherited), KUBECONFIG: kubeconfig };
}
