import { readFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { unlessThrown } from '../util/errors.ts';

/** How long Deno's watcher lets a program run after SIGTERM, before it discards the program and its timers. */
const GRACE_PERIOD_MS = 500;

/**
 * Whether the signal may announce a restart by `deno --watch`. That watcher runs in the program's own process, and calls
 * the listeners of SIGTERM without a real signal. Resending that signal would terminate the watcher.
 */
export function mayBeDenoRestart(signal: NodeJS.Signals): boolean {
  if (signal !== 'SIGTERM' || process.versions.deno === undefined) return false;
  // Deno omits its flags from `process.execArgv`. Without /proc, assume a watcher: a wrong guess only delays the exit.
  const args = unlessThrown(() => readFileSync('/proc/self/cmdline', 'utf8').split('\0'));
  return args?.some((arg) => /^(watch$|--watch|--(unstable-)?hmr)/.test(arg)) ?? true;
}

/** Resolves if Deno's watcher has not restarted the program in time, which means that the signal was real. */
export async function ruleOutDenoRestart(): Promise<void> {
  await setTimeout(GRACE_PERIOD_MS);
  // The margin is a second timer, because after a stall a single long timer could fire before the watcher's timer.
  await setTimeout(GRACE_PERIOD_MS);
}
