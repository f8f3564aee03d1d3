import { flushCompileCache } from 'node:module';
import { joinParent, settingsOfChild } from '../harness/process/child.ts';
import type { WorkerSettings } from './messages.ts';

/** What the demo has told this process, a child of it, and when it asks it to end. */
export function beginAsChild(): { settings: WorkerSettings; finishing: AbortSignal } {
  // Ctrl-C is for the demo, which then tells its children; a terminal sends it to all of them.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => undefined);
  }
  // Those that are started later load faster.
  flushCompileCache();
  return { settings: settingsOfChild() as WorkerSettings, finishing: joinParent() };
}
