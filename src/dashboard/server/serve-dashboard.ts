import { isAborted } from '../../util/abort.ts';
import { pause } from '../../util/clock.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { PAGE } from '../../cli-runtime/programs.ts';
import type { ViewOptions, Dashboard } from './dashboard.ts';
import type { Message, Panel } from '../shared/messages.ts';
import { startWebServer } from './web-server.ts';

const RETRY_MS = 1_000;

/** Supplies a custom panel for the start page. */
export interface PanelSource {
  /** Calls the listener immediately, and then on each change. Returns a function that unsubscribes. */
  subscribe(listener: (panel: Panel) => void): () => void;
  /** Handles a button click. Returns undefined if there is no such button. */
  press(act: string): object | undefined;
}

interface DashboardOptions extends ViewOptions {
  /** The port to listen on. The default is any free port. */
  readonly port?: number;
  readonly panel?: PanelSource;
  /** The directory with the page's assets. Defaults to the build output. */
  readonly folder?: string | undefined;
}

export interface ServedDashboard extends AsyncDisposable {
  readonly address: string;
  /**
   * Starts watching the Leases. Calling this function is optional, because the page's first request also starts the
   * watch. Before that, the dashboard's code is not loaded and nothing is sent to the API server.
   *
   * @returns `running`, a promise that rejects if watching the Leases is forbidden
   * @throws LeaseholdError if the initial list fails
   */
  readonly open: () => Promise<{ readonly running: Promise<void> }>;
}

/**
 * Resolves once the web server is listening.
 *
 * @param cluster - is closed together with the dashboard
 * @throws the error of `listen`
 */
export async function serveDashboard(
  cluster: Cluster,
  { port = 0, panel, folder = PAGE, ...choice }: DashboardOptions = {},
): Promise<ServedDashboard> {
  const shutdown = new AbortController();
  let opened: ReturnType<typeof Dashboard.open> | undefined;
  const open = (): ReturnType<typeof Dashboard.open> => {
    if (opened) return opened;
    const opening = import('./dashboard.ts').then(({ Dashboard }) =>
      Dashboard.open(cluster, choice, shutdown.signal),
    );
    opened = opening;
    // Do not cache a failure, so that the next request tries to open the dashboard again.
    opening.catch(() => (opened = undefined));
    return opening;
  };

  /** Retries until the Leases can be listed, then streams updates. Until then, the page shows "Connecting". */
  const streamWhenOpen = async (
    send: (message: Message) => void,
    closed: AbortSignal,
  ): Promise<(() => void) | undefined> => {
    while (!isAborted(closed)) {
      const now = await open().catch(() => undefined);
      if (now) return isAborted(closed) ? undefined : now.dashboard.stream(send);
      await pause(cluster.clock, RETRY_MS, closed);
    }
    return undefined;
  };

  const server = await startWebServer(port, folder, {
    async handle(call) {
      if (call.method === 'POST' && call.path === '/panel') return panel?.press(String(call.body));
      const { dashboard } = await open();
      return dashboard.handle(call);
    },
    stream(send) {
      const over = new AbortController();
      const stops = [panel?.subscribe((shown) => send({ panel: shown }))];
      void streamWhenOpen(send, over.signal).then((stop) => stops.push(stop));
      return () => {
        over.abort();
        for (const stop of stops) stop?.();
      };
    },
  });
  const close = async (): Promise<void> => {
    await server.close();
    shutdown.abort();
    const last = await opened?.catch(() => undefined);
    await last?.dashboard.close();
    await last?.running.catch(() => undefined);
    cluster.transport.close();
  };
  return { address: server.address, open, [Symbol.asyncDispose]: close };
}
