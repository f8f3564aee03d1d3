import { constants } from 'node:os';
import { sharedByCopies } from '../util/shared.ts';
import { outsideOfWork } from '../util/task-tracker.ts';
import type { Leasehold } from './leasehold.ts';

type Client = Pick<Leasehold, 'close'>;

/**
 * Repeated signals within this time count as one shutdown request. One request often causes two signals: tools that
 * signal a process group or cgroup (`tini -g`, systemd) also signal the parent, which forwards the signal; `npm` does
 * the same with Ctrl-C; and both the shell and the kernel send SIGHUP when a terminal closes. The time is short for
 * SIGINT, because users press Ctrl-C again quickly.
 */
const DEBOUNCE_MS = { SIGTERM: 1_000, SIGHUP: 1_000, SIGINT: 100, SIGUSR2: 1_000 } as const;

export type EndingSignal = keyof typeof DEBOUNCE_MS;
export const ENDING_SIGNALS = Object.keys(DEBOUNCE_MS) as EndingSignal[];
/** An application that handles one of these signals keeps running: it reloads its configuration or writes a report. */
const NON_FATAL_IF_HANDLED: readonly EndingSignal[] = ['SIGHUP', 'SIGUSR2'];

interface Registration {
  /** The signals that close the client. */
  readonly signals: readonly EndingSignal[];
  /** Whether the application closes the client itself if it listens for the signal. */
  readonly unlessHandled: boolean;
}

const clients = new Map<Client, Registration>();
let closing = 0;
/** When the first signal arrived, by `performance.now()`. */
let firstSignalAt = 0;

/**
 * Closes the client on these signals, and then lets the signal terminate the process as usual. With several clients,
 * that happens after the last one has closed. If the application also listens for the signal, it has to exit the
 * process itself. The listener stays registered until then, because `signal-exit` terminates a process that has no
 * other listener. A second shutdown request terminates the process immediately.
 *
 * If several copies of leasehold are loaded, the first one handles signals for all, so that no copy mistakes another
 * copy's listener for the application's.
 *
 * @param unlessHandled - whether to leave signals to an application that listens for them
 */
export function releaseOnSignals(
  leasehold: Client,
  signals: readonly EndingSignal[],
  unlessHandled = false,
): () => void {
  // The signal handler may inherit the async context of a `run` callback in which the client was created.
  const client = { close: () => outsideOfWork(() => leasehold.close()) };
  return sharedByCopies('signals', () => ({ release })).release(client, signals, unlessHandled);
}

/** Other versions of leasehold in this process also call this function, so its signature must not change. */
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
  // Check this before any client closes, while `once` listeners are still registered.
  const isHeardByOthers = doOthersListen(signal);
  if (closing > 0) {
    if (now - firstSignalAt >= DEBOUNCE_MS[signal] && !isHeardByOthers) end(signal);
    return;
  }
  if (NON_FATAL_IF_HANDLED.includes(signal) && isHeardByOthers) return;
  firstSignalAt = now;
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

/** After the terminal has closed, writes to stdout and stderr fail. These errors must not crash the process. */
function ignoreErrorsOfOutput(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
}

function released(signal: EndingSignal, isHeardByOthers: boolean): void {
  listenWhereNeeded();
  // Send the signal again, unless the application handles it. Clients that were created in the meantime receive it,
  // too.
  if (isHeardByOthers) return;
  process.kill(process.pid, signal);
  if (isListening(signal)) return;
  if (!process.listeners(signal).some(isOfLeasehold)) {
    exitIfPid1(signal);
    return;
  }
  // An older copy of leasehold mistakes this copy for the application, so it will not exit the process. It removes its
  // listener once it has released everything; exit then.
  process.on('removeListener', (event) => {
    if (event === signal) end(signal);
  });
}

/**
 * Adds and removes our signal listeners. While a client is closing they stay, because any signal may be a second
 * shutdown request.
 */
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
  exitIfPid1(signal);
}

/** The kernel ignores signals without a handler for PID 1 of a container, so exit explicitly. */
function exitIfPid1(signal: EndingSignal): void {
  if (process.pid === 1) process.exit(128 + constants.signals[signal]);
}

/**
 * Whether the application listens for this signal. Do not rename: `isOfLeasehold` matches this name and `onSignal` in
 * source text.
 */
function doOthersListen(signal: EndingSignal): boolean {
  const others = process.listeners(signal).filter((listener) => !isOfLeasehold(listener));
  return others.length > listenersOfSignalExit();
}

/**
 * Versions that predate `sharedByCopies` each register their own listener. Only its source text distinguishes it from a
 * listener of the application.
 */
function isOfLeasehold(listener: NodeJS.SignalsListener): boolean {
  return (
    listener === onSignal || /^function onSignal\b[^]*\bdoOthersListen\b/.test(String(listener))
  );
}

/**
 * Counts the listeners of `signal-exit`, a common package that observes signals but does not handle them. It stores the
 * count in the first property up to version 3, and in the second from version 4.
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
