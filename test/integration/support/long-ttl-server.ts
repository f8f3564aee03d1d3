import { LONG_TTL } from '../../../harness/util/durations.ts';
import type { Leasehold } from '../../../src/index.ts';
import { serve } from '../../../src/lock-server/server/serve.ts';
import { tlsNetwork } from '../../../src/lock-server/server/tls-network.ts';

/**
 * Runs a lock server until the returned object is disposed. The lock servers of the embedded API server have a TTL of
 * 5 s. On an overloaded machine they keep losing their session before they have recovered, and never grant a lock.
 */
export async function serveWithLongTtl(
  service: string,
  connect: (options: { readonly ttl: string }) => Promise<Leasehold>,
): Promise<AsyncDisposable> {
  const leasehold = await connect({ ttl: LONG_TTL });
  const stop = new AbortController();
  const network = tlsNetwork({ port: 0, host: '127.0.0.1' });
  const stopped = serve(leasehold, service, { signal: stop.signal, network });
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await stopped;
      await leasehold.close();
    },
  };
}
