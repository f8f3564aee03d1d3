import { AsyncResource } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';
import { seeded } from '../../../harness/util/random.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';

const EPOCH = Date.UTC(2026, 0, 1);

/**
 * Replaces the clocks, timers and random numbers of this process for good, because a released package offers no way to
 * inject them. The timers of an earlier call never fire.
 */
export function installVirtualGlobals(seed: number): VirtualTime {
  // A watch delivers its events one turn of the event loop after they arrive.
  const time = new VirtualTime(() => setImmediate().then(() => setImmediate()));
  performance.now = () => time.now;
  Date.now = () => EPOCH + time.now;
  Math.random = seeded(seed);
  Object.assign(globalThis, {
    setTimeout: (task: () => void, delayMs = 0) => {
      const scope = new AsyncResource('VirtualTimer');
      const cancel = time.schedule(Math.max(1, Math.ceil(delayMs)), () =>
        scope.runInAsyncScope(task),
      );
      const timer = { cancel, unref: (): object => timer };
      return timer;
    },
    clearTimeout: (timer?: { cancel(): void }) => timer?.cancel(),
  });
  return time;
}

export function sleep(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
