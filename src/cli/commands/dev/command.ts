import { once } from 'node:events';
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { textOf } from '../../../util/errors.ts';
import { parseInitialVersion } from '../../../testing/api-server/initial-version.ts';
import { Failure } from '../../../cli-runtime/exit-code-of.ts';
import { EXIT, exitCodeOfSignal } from '../../../cli-runtime/exit-codes.ts';
import { invocation, setInvocation } from '../../../cli-runtime/output/command-line.ts';
import { print } from '../../../cli-runtime/output/stdout.ts';
import { portOf } from '../../../cli-runtime/port-of.ts';
import { printLines, printMessage } from '../../../cli-runtime/stderr.ts';

interface DevFlags {
  readonly port?: string;
  readonly state?: string;
  readonly kubeconfig?: string;
  readonly initialResourceVersion?: string;
  readonly verbose?: true;
  readonly dashboard: boolean;
}

const MANUAL = `
Runs until Ctrl-C, on localhost only. It serves Leases, Pods, Events,
ConfigMaps, Services, ServiceAccounts and Namespaces like a real API server,
including watches, so leasehold, kubectl and other clients work with it. It runs
no containers and schedules nothing, and everybody with the kubeconfig has all
permissions. It starts within a second and needs no Docker: use it to try out
leasehold, and for tests.

Lock servers are built in: leasehold.server('orders') works with any name. If
you run 'leasehold server orders' yourself, that server is used instead.

With a COMMAND, it runs that command against the server, forwards signals to
it, and stops when the command exits. It sets KUBECONFIG for the command, and
removes the variables that could select another cluster: KUBERNETES_MASTER,
KUBERNETES_SERVICE_HOST and _PORT, HELM_KUBEAPISERVER and LEASEHOLD_URL. A
program that names its own kubeconfig, or uses a running sidecar, still reaches
that cluster. The server's own output goes to stderr.

It prints an export command for your shell. In another terminal, run:
  export KUBECONFIG=...                         the line that it printed
  kubectl get leases --watch
  leasehold exec demo -- sleep 30

The last line of the output has the URL of the web dashboard. That URL
contains a secret: --no-dashboard keeps it out of logs.

The kubeconfig contains a token, and only you can read it. It is deleted when
the server ends. An existing file is overwritten only if 'leasehold dev' wrote
it.

With --state the server restores everything after a restart: objects and their
versions, its certificate and tokens. With --port as well, clients simply
continue. The file is saved a quarter of a second after each change, and at the
end. It contains the key that signs tokens.

Fencing tokens grow across restarts, because the first resourceVersion comes
from the clock. They are higher than those of most real clusters: if you move a
database to a cluster, reset its tokens.

Some clusters, such as those of GKE, have resourceVersions of 19 digits. Fencing
tokens there have 24 digits and do not fit into 64 bits. To test your schema
with such tokens, pass --initial-resource-version as in the last example. If
the file of --state has a higher version, the server continues from that one.

Examples
  leasehold dev
  leasehold dev -- npm run dev
  leasehold dev --port 6443 --state dev.json --kubeconfig dev.kubeconfig
  leasehold dev --initial-resource-version 1763596440927791001

Exit code: the command's own; without a command, 0 after INT, TERM or HUP; or
  64     wrong usage
  70     leasehold itself failed
  71     the port is in use, or you are not permitted to use it
  74     the state or the kubeconfig cannot be read or written
  126    the command was found, but cannot be executed
  127    the command was not found
  128+n  the command was ended by signal n
`;

export function addDevCommand(program: Command): void {
  program
    .command('dev')
    .summary('run a Kubernetes API server for development')
    .description('Runs a Kubernetes API server in this process, for development and tests.')
    .usage('[options] [-- COMMAND [ARGUMENT...]]')
    .argument('[command...]', 'a command to run against the server')
    .option('--port <number>', 'port to listen on (default: any free port)')
    .option('--state <file>', 'persist all state in this file')
    .option(
      '--kubeconfig <file>',
      'write the kubeconfig here instead of into a temporary directory',
    )
    .option(
      '--initial-resource-version <n>',
      'start at this resourceVersion (default: from the clock)',
    )
    .option('--no-dashboard', 'do not serve the dashboard')
    .option('--verbose', 'log every request to stderr')
    .addHelpText('after', MANUAL)
    .action(run);
}

// These imports need their own function: TypeScript does not rewrite `.ts` import paths inside a function that contains
// `await using`.
function loadServer() {
  return Promise.all([
    import('../../../testing/index.ts'),
    import('../../../testing/api-server/state-file.ts'),
    import('../../../testing/connect-to-server.ts'),
    import('../../../dashboard/server/serve-dashboard.ts'),
    import('./local-command.ts'),
  ]);
}

async function run(command: readonly string[], flags: DevFlags): Promise<void> {
  const port = flags.port === undefined ? 0 : portOf('--port', flags.port, 1);
  const initialResourceVersion = initialVersionOf(flags);
  const shutdown = shutdownSignal();
  const [
    { ApiServer },
    { loadState, StateFile },
    { clusterOf },
    { serveDashboard },
    { runLocalCommand },
  ] = await loadServer();
  const { state: stateFile, verbose } = flags;
  const state =
    stateFile === undefined
      ? undefined
      : await loadState(stateFile).catch((error: unknown) => {
          throw fileFailure(`the state file ${stateFile} cannot be read`, error);
        });
  await using server = await ApiServer.start({
    port,
    state,
    initialResourceVersion,
    lockServers: true,
    ...(verbose
      ? {
          onServed: ({ method, url, status }) => printMessage(`${method} ${url} ${status}`),
        }
      : {}),
  }).catch((error: unknown) => {
    throw portFailure(port, error);
  });
  await using dashboard = flags.dashboard ? await serveDashboard(clusterOf(server)) : undefined;
  const failed = new AbortController();
  const file =
    stateFile === undefined
      ? undefined
      : new StateFile(
          stateFile,
          () => server.state(),
          (error) => failed.abort(error),
        );
  if (file) server.handler.store.subscribe(() => file.touch());
  const kubeconfig = await writeKubeconfig(flags.kubeconfig, server.kubeconfig());
  // Add the dev server's kubeconfig to the commands that the dashboard suggests. Otherwise those commands would run
  // against the user's real cluster.
  setInvocation({ connection: { kubeconfig: kubeconfig.file } });
  try {
    file?.touch();
    await file?.save();
    if (command.length === 0) {
      announce(kubeconfig.file, server.url, dashboard?.address);
      const ended = AbortSignal.any([shutdown, failed.signal]);
      if (!ended.aborted) await once(ended, 'abort');
    } else if (shutdown.aborted) {
      // The signal arrived while the server was starting, so the command would never receive it.
      process.exitCode = exitCodeOfSignal(shutdown.reason as NodeJS.Signals);
    } else {
      announceCommand(kubeconfig.file, dashboard?.address);
      process.exitCode = await runLocalCommand(command, kubeconfig.file, failed.signal);
    }
    failed.signal.throwIfAborted();
    await server.stop();
    await file?.save();
  } catch (error) {
    throw fileFailure(`the state file ${stateFile ?? ''} cannot be written`, error);
  } finally {
    await rm(kubeconfig.remove, { recursive: true, force: true });
  }
}

function initialVersionOf({ initialResourceVersion }: DevFlags): bigint | undefined {
  if (initialResourceVersion === undefined) return undefined;
  try {
    return parseInitialVersion(initialResourceVersion, '--initial-resource-version');
  } catch (error) {
    throw new Failure(EXIT.usage, textOf(error));
  }
}

function portFailure(port: number, error: unknown): unknown {
  const code = (error as NodeJS.ErrnoException).code ?? '';
  if (code === 'EADDRINUSE') {
    return new Failure(
      EXIT.system,
      `port ${port} is taken by another program; choose another one, or omit --port for any free port`,
    );
  }
  if (code === 'EACCES') {
    return new Failure(
      EXIT.system,
      `you are not permitted to listen on port ${port}; choose one above 1023`,
    );
  }
  return error;
}

function fileFailure(what: string, error: unknown): Failure {
  return new Failure(EXIT.file, `${what}: ${textOf(error)}`);
}

/** Aborts when the process receives SIGINT, SIGTERM or SIGHUP. The reason is the name of that signal. */
function shutdownSignal(): AbortSignal {
  const shutdown = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => shutdown.abort(signal));
  }
  return shutdown.signal;
}

/**
 * Prints the startup message. Uses a single write, because some callers read only the first line and then close the
 * pipe.
 */
function announce(kubeconfig: string, url: string, dashboard: string | undefined): void {
  void print(
    `export KUBECONFIG=${quoted(kubeconfig)}\n` +
      `# ${url} is ready; Ctrl-C ends it.\n` +
      '# In another terminal, after the export:\n' +
      `#   ${invocation().program} exec demo -- sh -c 'kubectl get leases; sleep 30'\n` +
      (dashboard === undefined ? '' : `# In the browser: ${dashboard}\n`),
  );
}

/** Prints the startup message to stderr, because stdout belongs to the command. */
function announceCommand(kubeconfig: string, dashboard: string | undefined): void {
  printLines([
    'the command uses a local API server. To use it in another terminal:',
    `  export KUBECONFIG=${quoted(kubeconfig)}`,
    ...(dashboard === undefined ? [] : ['In the browser:', `  ${dashboard}`]),
  ]);
}

function quoted(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** Writes the kubeconfig of the dev server. Returns the file's path, and the path to delete when the server stops. */
async function writeKubeconfig(
  wanted: string | undefined,
  text: string,
): Promise<{ file: string; remove: string }> {
  try {
    const file =
      wanted === undefined
        ? join(await mkdtemp(join(tmpdir(), 'leasehold-dev-')), 'kubeconfig')
        : resolve(wanted);
    await assertDevKubeconfig(file);
    await writeFile(file, text, { mode: 0o600 });
    // `writeFile()` applies `mode` only to a new file, so also restrict an existing file.
    await chmod(file, 0o600);
    return { file, remove: wanted === undefined ? dirname(file) : file };
  } catch (error) {
    throw fileFailure(`the kubeconfig ${wanted ?? ''} cannot be written`, error);
  }
}

/** Refuses to overwrite the kubeconfig of another cluster. */
async function assertDevKubeconfig(file: string): Promise<void> {
  const text = await readFile(file, 'utf8').catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  });
  if (text !== undefined && !text.includes('"current-context": "leasehold-dev"')) {
    throw new Error('it exists, and leasehold dev did not write it; choose another file');
  }
}
