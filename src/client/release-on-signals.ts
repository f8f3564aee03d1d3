import { constants } from 'node:os';
import { sharedByCopies } from '../util/shared.ts';
import { outsideOfWork } from '../util/works.ts';
import type { Leasehold } from './leasehold.ts';

type Client = Pick<Leasehold, 'close'>;

/**
 * One request to end often causes two signals. Tools that end a process group or cgroup (`tini -g`,
 * systemd) also signal the parent, which forwards it; `npm` does the same with Ctrl-C; and both the
 * shell and the kernel report the end of a terminal. A signal counts as a second request only after
 * this time. It is short for Ctrl-C, as people press it again soon.
 */
const ONE_WISH_MS = { SIGTERM: 1_000, SIGHUP: 1_000, SIGINT: 100, SIGUSR2: 1_000 } as const;

export type EndingSignal = keyof typeof ONE_WISH_MS;
export const ENDING_SIGNALS = Object.keys(ONE_WISH_MS) as EndingSignal[];
/** An application that listens for one of these reloads its configuration or writes a report, and goes on. */
const GOES_ON: readonly EndingSignal[] = ['SIGHUP', 'SIGUSR2'];

interface Listening {
  /** The signals that close the client. */
  readonly signals: readonly EndingSignal[];
  /** Whether the application closes the client itself if it listens for the signal. */
  readonly unlessHandled: boolean;
}

const clients = new Map<Client, Listening>();
let closing = 0;
/** When the first signal came, by `performance.now()`. */
let toldAt = 0;

/**
 * Closes the client on these signals, and then lets the signal end the process as usual. With
 * several clients, that happens after the last one. If the application listens for the signal, too,
 * it has to end the process itself. This function stays subscribed until then, as `signal-exit`
 * ends a process in which nobody else listens. A second request ends the process at once.
 *
 * The first copy of leasehold in the process does this for all: none of them may take another for the application.
 *
 * @param unlessHandled - whether to leave signals to an application that listens for them
 */
export function releaseOnSignals(
  leasehold: Client,
  signals: readonly EndingSignal[],
  unlessHandled = false,
): () => void {
  // The signal handler may run in the context of work in which the client was created.
  const client = { close: () => outsideOfWork(() => leasehold.close()) };
  return sharedByCopies('signals', () => ({ release })).release(client, signals, unlessHandled);
}

/** Other versions of leasehold call it, too. */
function release(
  client: Client,
  signals: readonly EndingSignal[],
  unlessHandled: boolean,
): () => void {
  clients.set(client, { signals, unlessHandled });
  listenWhereNeeded();
  return () => {
    clients.delete(client);
    listenWhereNeeded();
  };
}

function onSignal(received: NodeJS.Signals): void {
  const signal = received as EndingSignal;
  const now = performance.now();
  // Count them before any client closes, while listeners that listen only once still exist.
  const isHeardByOthers = doOthersListen(signal);
  if (closing > 0) {
    if (now - toldAt >= ONE_WISH_MS[signal] && !isHeardByOthers) end(signal);
    return;
  }
  if (GOES_ON.includes(signal) && isHeardByOthers) return;
  toldAt = now;
  for (const [client, { signals, unlessHandled }] of clients) {
    // If the signal ends the process, all clients have to close.
    if (isHeardByOthers && (unlessHandled || !signals.includes(signal))) continue;
    closing += 1;
    void client.close().then(() => {
      closing -= 1;
      if (closing === 0) released(signal, isHeardByOthers);
    });
  }
  if (signal === 'SIGHUP') ignoreErrorsOfOutput();
}

/** After a terminal was closed, output of the work causes errors, which must not end the process. */
function ignoreErrorsOfOutput(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
}

function released(signal: EndingSignal, isHeardByOthers: boolean): void {
  listenWhereNeeded();
  // Clients that were created meanwhile get the signal.
  if (isHeardByOthers) return;
  process.kill(process.pid, signal);
  if (isListening(signal)) return;
  if (!process.listeners(signal).some(isOfLeasehold)) {
    exitIfFirst(signal);
    return;
  }
  // An old copy takes this one for the application: it ends nothing, and stops listening when it has released everything.
  process.on('removeListener', (event) => {
    if (event === signal) end(signal);
  });
}

/** While a client closes, any signal may be the second request. */
function listenWhereNeeded(): void {
  for (const signal of ENDING_SIGNALS) {
    const isWanted = [...clients.values()].some(({ signals }) => signals.includes(signal));
    const isNeeded = isWanted || (closing > 0 && isListening(signal));
    if (isNeeded && !isListening(signal)) process.prependListener(signal, onSignal);
    if (!isNeeded) process.off(signal, onSignal);
  }
}

function isListening(signal: EndingSignal): boolean {
  return process.listeners(signal).includes(onSignal);
}

function end(signal: EndingSignal): void {
  process.off(signal, onSignal);
  process.kill(process.pid, signal);
  exitIfFirst(signal);
}

/** The kernel does not end the first process of a container by a signal without a listener. */
function exitIfFirst(signal: EndingSignal): void {
  if (process.pid === 1) process.exit(128 + constants.signals[signal]);
}

/** Whether a listener of the application will end the process. */
function doOthersListen(signal: EndingSignal): boolean {
  const others = process.listeners(signal).filter((listener) => !isOfLeasehold(listener));
  return others.length > listenersOfSignalExit();
}

/** Copies of before `sharedByCopies` have a listener each, which only its code tells from one of the application. */
function isOfLeasehold(listener: NodeJS.SignalsListener): boolean {
  return (
    listener === onSignal || /^function onSignal\b[^]*\bdoOthersListen\b/.test(String(listener))
  );
}

/**
 * `signal-exit`, which many packages use, wants to be notified but does not end the process itself. It counts its own
 * listeners in these properties: the first one up to version 3, the other one from version 4.
 */
function listenersOfSignalExit(): number {
  return [
    Reflect.get(process, '__signal_exit_emitter__') as unknown,
    Reflect.get(globalThis, Symbol.for('signal-exit emitter')) as unknown,
  ].reduce<number>((sum, emitter) => sum + countOf(emitter), 0);
}

function countOf(emitter: unknown): number {
  const { count } = (emitter ?? {}) as { count?: unknown };
  return typeof count === 'number' ? count : 0;
}
