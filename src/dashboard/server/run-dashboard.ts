import { spawn } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { rejectOnAbort } from '../../util/abort.ts';
import type { ClusterFlags } from '../../cli-runtime/connection-options.ts';
import { warnIfNamespaceMissing } from '../../admin/locks/not-found-hints.ts';
import { exitCodeOfSignal } from '../../cli-runtime/exit-codes.ts';
import { openCluster } from '../../cli-runtime/open-cluster.ts';
import { print } from '../../cli-runtime/output/stdout.ts';
import { portOf } from '../../cli-runtime/port-of.ts';
import type { SignalHandling } from '../../cli-runtime/signal-receiver.ts';
import { printMessage } from '../../cli-runtime/stderr.ts';
import { serveDashboard } from './serve-dashboard.ts';

export interface DashboardFlags extends ClusterFlags {
  readonly port?: string;
  readonly open: boolean;
  readonly readOnly?: true;
}

/** `leasehold dashboard`: runs until the process receives a signal. */
export async function runDashboard(
  flags: DashboardFlags,
  signals: SignalHandling,
): Promise<number> {
  const port = flags.port === undefined ? 0 : portOf('--port', flags.port, 1);
  const cluster = await rejectOnAbort(openCluster(flags), signals.waiting);
  const { namespace, readOnly: isReadOnly = false } = flags;
  await using dashboard = await serveDashboard(cluster, { port, namespace, isReadOnly });
  const { running } = await rejectOnAbort(dashboard.open(), signals.waiting);
  await print(`${dashboard.address}\n`);
  void warnIfNamespaceMissing(cluster, namespace);
  const cleanUp = flags.open ? await openBrowser(dashboard.address) : undefined;
  try {
    await rejectOnAbort(running, signals.waiting);
  } catch (error) {
    if (!signals.received) throw error;
  } finally {
    await cleanUp?.();
  }
  return exitCodeOfSignal(signals.received ?? 'SIGINT');
}

const OPENERS: Partial<Record<NodeJS.Platform, readonly [command: string, ...words: string[]]>> = {
  darwin: ['open'],
  win32: ['rundll32', 'url.dll,FileProtocolHandler'],
};

/**
 * Opens the dashboard in the user's browser. The URL contains the secret, and other users can see command-line
 * arguments. So the browser is given a private file that redirects to the URL.
 *
 * @returns a function that removes the file
 */
async function openBrowser(address: string): Promise<() => Promise<void>> {
  const folder = await mkdtemp(join(tmpdir(), 'leasehold-dashboard-'));
  const file = join(folder, 'open.html');
  const text = `<!doctype html><title>leasehold</title><meta http-equiv="refresh" content="0;url=${address}">\n`;
  await writeFile(file, text, { mode: 0o600 });
  const [command, ...args] = OPENERS[process.platform] ?? ['xdg-open'];
  const opener = spawn(command, [...args, pathToFileURL(file).href], {
    stdio: 'ignore',
    detached: true,
  });
  opener.once('error', () => printMessage('no browser was found: open the address yourself'));
  opener.once('exit', (code, signal) => {
    if (code === 0) return;
    const ending = signal ?? `exit code ${String(code)}`;
    printMessage(
      `the browser did not open (${command} ended with ${ending}): open the address yourself`,
    );
  });
  opener.unref();
  return () => rm(folder, { recursive: true, force: true });
}
