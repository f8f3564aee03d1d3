import { flushCompileCache } from 'node:module';
import { joinParent, settingsOfChild } from '../harness/process/child.ts';
import type { WorkerSettings } from './messages.ts';

/**
 * Initializes a child process of the demo. Returns the child's settings, and a signal that aborts when the child should
 * exit.
 */
export function initChild(): { settings: WorkerSettings; finishing: AbortSignal } {
  // The terminal sends Ctrl-C to all processes. Ignore these signals in the child: the demo process handles them, and
  // then stops its children.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => undefined);
  }
  // Write the compile cache now, so that later children start faster.
  flushCompileCache();
  return { settings: settingsOfChild() as WorkerSettings, finishing: joinParent() };
}
