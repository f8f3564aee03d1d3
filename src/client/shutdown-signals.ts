import { sharedByCopies } from '../util/shared.ts';

const SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/** The listeners of {@link onShutdownSignal}, which observe a signal but do not handle it. */
export const passiveListeners = (): WeakSet<object> =>
  sharedByCopies('passive-listeners', () => new WeakSet<object>());

/**
 * Calls `callback` before the application handles SIGTERM or SIGINT, so that a `close()` in its handler can be quick.
 * A listener disables the default action of its signal, so this one is registered only while the signal has a handler.
 * It removes itself before the handlers run, because some of them exit only if no other listener exists.
 */
export function onShutdownSignal(callback: () => void): () => void {
  const passive = passiveListeners();
  const isHandled = (signal: NodeJS.Signals): boolean =>
    process.listeners(signal).some((one) => !passive.has(one));
  const listener = (): void => {
    stop();
    callback();
  };
  const leaveUnhandled = (): void => {
    for (const signal of SIGNALS) if (!isHandled(signal)) process.off(signal, listener);
  };
  const stop = (): void => {
    process.off('removeListener', leaveUnhandled);
    for (const signal of SIGNALS) process.off(signal, listener);
  };
  passive.add(listener);
  for (const signal of SIGNALS.filter(isHandled)) process.prependListener(signal, listener);
  process.on('removeListener', leaveUnhandled);
  return stop;
}
