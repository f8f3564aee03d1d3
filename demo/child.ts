import { flushCompileCache } from 'node:module';
import { joinParent, settingsOfChild } from '../harness/process/child.ts';
import { isLeaseholdError } from '../src/index.ts';
import type { WorkerSettings } from './messages.ts';

/** On a busy machine, the demo's API server may not respond for a while. */
export const CONNECT_TIMEOUT = '5m';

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
  // The demo prints the stderr of a child that fails. An error of leasehold explains itself, but a bug needs its stack.
  process.on('uncaughtException', (error) => {
    console.error(isLeaseholdError(error) ? error.message : error);
    process.exit(1);
  });
  // Write the compile cache now, so that later children start faster.
  flushCompileCache();
  return { settings: settingsOfChild() as WorkerSettings, finishing: joinParent() };
}
