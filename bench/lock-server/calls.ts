import type { Lock } from '../../src/index.ts';

export type LockCall = 'acquire' | 'run' | 'signal';

/** The work of `run()` and of redlock's `using()`. Like real work, it reads its signal, which leasehold creates on demand. */
export function checkSignal(signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  return Promise.resolve();
}

/** The ways to take and release a lock. */
export function callsOf(
  lockOf: (name: string) => Lock,
): Record<LockCall, (name: string) => Promise<void>> {
  return {
    acquire: async (name) => (await lockOf(name).acquire()).release(),
    run: (name) => lockOf(name).run(() => Promise.resolve()),
    signal: (name) => lockOf(name).run(({ signal }) => checkSignal(signal)),
  };
}
