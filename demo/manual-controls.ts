import type { PanelSource } from '../src/dashboard/server/serve-dashboard.ts';
import type { PanelEvent, Panel } from '../src/dashboard/shared/messages.ts';
import type { DemoEvent } from './events.ts';
import type { Operation } from './messages.ts';
import { lineOf, panelOf, type WorkerFault } from './panel.ts';
import { isBetweenReadAndWrite, type WorkerStep, type FaultTarget } from './fault-scheduler.ts';

const POLL_INTERVAL_MS = 100;
const MAX_LINES = 6;
const LONGER_TURN_MS = 1_000;

type ManualTarget = Omit<FaultTarget, 'leader' | 'isRecovered'>;

/** Lets the user kill and freeze workers from the page, replacing the automatic faults. */
export class ManualControls implements PanelSource {
  readonly #stage: ManualTarget;
  readonly #opened = new AbortController();
  readonly #begun = new AbortController();
  readonly #chosen = new Map<string, WorkerFault>();
  readonly #frozenWith = new Map<string, bigint>();
  #events: readonly PanelEvent[] = [];
  #latest: DemoEvent | undefined;
  /** The final panel, which the page shows after the demo has ended. */
  #last: Panel | undefined;
  #pages = 0;

  constructor(stage: ManualTarget) {
    this.#stage = stage;
  }

  get opened(): AbortSignal {
    return this.#opened.signal;
  }

  get begun(): AbortSignal {
    return this.#begun.signal;
  }

  /**
   * Returns how long to delay the response to a holder. While the web page is open, the delay slows the handovers so
   * that the user can follow them. There is no delay while the user waits for a requested fault.
   */
  delayOf({ resource, kind }: Operation): number {
    const isBeginning = resource === 'account' && kind === 'open';
    const isWatched = this.#pages > 0 && this.#chosen.size === 0 && !this.#last;
    return isBeginning && isWatched ? LONGER_TURN_MS : 0;
  }

  subscribe(listener: (panel: Panel) => void): () => void {
    this.#pages += 1;
    this.#opened.abort();
    let shown = '';
    const poll = (): void => {
      const panel = this.#panel();
      const text = JSON.stringify(panel);
      if (text !== shown) listener(panel);
      shown = text;
    };
    poll();
    const timer = setInterval(poll, POLL_INTERVAL_MS);
    return () => {
      clearInterval(timer);
      this.#pages -= 1;
    };
  }

  press(act: string): object | undefined {
    const [how, name = ''] = act.split(' ');
    const { workers, orders } = this.#stage.board();
    const worker = workers.find((one) => one.name === name);
    const isServer = orders.servers.some((one) => one.name === name);
    if (!worker && !isServer) return undefined;
    if (how !== 'kill' && !this.#stage.canFreeze) return undefined;
    this.#begun.abort();
    if (isServer) void this.#stage.killServer(name);
    else if (how === 'thaw') this.#stage.thaw(name);
    // Kill a frozen worker immediately. A kill normally waits for the worker's next write, but a frozen worker never
    // writes.
    else if (how === 'kill' && worker?.state === 'frozen') this.#stage.kill(name);
    else if (worker?.state === 'running') this.#chosen.set(name, how === 'kill' ? how : 'freeze');
    return {};
  }

  /** Kills or freezes a selected worker at the moment when the worker holds the lock and is about to write. */
  at(step: WorkerStep): void {
    const fault = this.#chosen.get(step.worker);
    if (!fault || !isBetweenReadAndWrite(step)) return;
    this.#chosen.delete(step.worker);
    this.#stage[fault](step.worker);
  }

  onEvent(event: DemoEvent): void {
    if (event.type === 'died' || event.type === 'ended') this.#chosen.delete(event.worker);
    if (event.type === 'frozen') this.#frozenWith.set(event.worker, event.fence);
    const line = lineOf(event);
    if (!line) return;
    this.#latest = event;
    this.#events = [{ at: Date.now(), ...line }, ...this.#events].slice(0, MAX_LINES);
  }

  /** Makes the panel show its final state from now on. Call this method before the workers shut down. */
  end(): void {
    this.#last = { ...this.#panel(), hint: 'The demo has ended. “npm run demo” starts it again.' };
  }

  #panel(): Panel {
    if (this.#last) return this.#last;
    return panelOf(this.#stage.board(), {
      chosen: this.#chosen,
      frozenWith: this.#frozenWith,
      happened: this.#events,
      latest: this.#latest,
      isManual: this.#begun.signal.aborted,
      canFreeze: this.#stage.canFreeze,
    });
  }
}
