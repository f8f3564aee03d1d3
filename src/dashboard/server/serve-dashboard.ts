import { isAborted } from '../../util/abort.ts';
import { pause } from '../../util/clock.ts';
import type { Cluster } from '../../kube/cluster.ts';
import { PAGE } from '../../cli-runtime/programs.ts';
import type { Choice, Dashboard } from './dashboard.ts';
import type { Message, Panel } from '../shared/messages.ts';
import { startWebServer } from './web-server.ts';

const TRY_AGAIN_MS = 1_000;

/** What the program adds to the start view. */
export interface PanelSource {
  /** Calls the listener at once, and then with each change. The returned function ends that. */
  subscribe(listener: (panel: Panel) => void): () => void;
  /** Answers with undefined if there is no such button. */
  press(act: string): object | undefined;
}

interface DashboardOptions extends Choice {
  /** Any free port by default. */
  readonly port?: number;
  readonly panel?: PanelSource;
  /** Has the files of the page, if not that of the last build. */
  readonly folder?: string | undefined;
}

export interface ServedDashboard extends AsyncDisposable {
  readonly address: string;
  /**
   * Reads the Leases. Otherwise the first page does that: until then no code is loaded, and the API server is not asked.
   *
   * @returns a promise that rejects if the Leases may not be watched
   * @throws LeaseholdError if they cannot be read now
   */
  readonly open: () => Promise<{ readonly running: Promise<void> }>;
}

/**
 * Resolves when the address can be opened.
 *
 * @param cluster - is closed together with the dashboard
 * @throws the error of `listen`
 */
export async function serveDashboard(
  cluster: Cluster,
  { port = 0, panel, folder = PAGE, ...choice }: DashboardOptions = {},
): Promise<ServedDashboard> {
  const ending = new AbortController();
  let opened: ReturnType<typeof Dashboard.open> | undefined;
  const open = (): ReturnType<typeof Dashboard.open> => {
    if (opened) return opened;
    const opening = import('./dashboard.ts').then(({ Dashboard }) =>
      Dashboard.open(cluster, choice, ending.signal),
    );
    opened = opening;
    // The next question tries again.
    opening.catch(() => (opened = undefined));
    return opening;
  };

  /** Sends the news as soon as there are any. Until then, the page says that it connects. */
  const streamWhenOpen = async (
    send: (message: Message) => void,
    closed: AbortSignal,
  ): Promise<(() => void) | undefined> => {
    while (!isAborted(closed)) {
      const now = await open().catch(() => undefined);
      if (now) return isAborted(closed) ? undefined : now.dashboard.stream(send);
      await pause(cluster.clock, TRY_AGAIN_MS, closed);
    }
    return undefined;
  };

  const server = await startWebServer(port, folder, {
    async answer(call) {
      if (call.method === 'POST' && call.path === '/panel') return panel?.press(String(call.body));
      const { dashboard } = await open();
      return dashboard.answer(call);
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
    ending.abort();
    const last = await opened?.catch(() => undefined);
    await last?.dashboard.close();
    await last?.running.catch(() => undefined);
    cluster.transport.close();
  };
  return { address: server.address, open, [Symbol.asyncDispose]: close };
}
