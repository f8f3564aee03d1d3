import { SILENT_LOGGER } from '../../harness/util/silent-logger.ts';
import { connect } from '../../src/index.ts';
import type { Target } from './target.ts';

/** @param server - the name of a lock server; undefined for locks in Leases */
export async function libraryTarget(server: string | undefined): Promise<Target> {
  const leasehold = await connect({ logger: SILENT_LOGGER });
  const locks = server === undefined ? leasehold : leasehold.server(server);
  return {
    call: (name, timeout) =>
      locks
        .lock(name)
        .run(() => true, { timeout })
        .catch(() => false),
    holders: {
      lock: async (name) => {
        const held = await locks.lock(name).acquire();
        return async () => {
          const { valid } = held;
          await held.release();
          return valid;
        };
      },
      term: async (name) => {
        const term = await leasehold.election(name).acquire();
        return async () => {
          const { valid } = term;
          await term.resign();
          return valid;
        };
      },
    },
    close: () => leasehold.close(),
  };
}
