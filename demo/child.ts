import { flushCompileCache } from 'node:module';
import { joinParent, settingsOfChild } from '../harness/process/child.ts';
import type { WorkerSettings } from './messages.ts';

/** Initializes a child process of the demo. Returns its settings, and a signal that aborts when it should exit. */
export function initChild(): { settings: WorkerSettings; finishing: AbortSignal } {
  // The terminal sends Ctrl-C to all processes. Ignore it: the demo handles it and then stops its children.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => undefined);
  }
  // Write the compile cache now, so that later children start faster.
  flushCompileCache();
  return { settings: settingsOfChild() as WorkerSettings, finishing: joinParent() };
}
