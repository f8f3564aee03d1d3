import { pause } from '../util/clock.ts';
import { textOf } from '../util/errors.ts';
import type { Leasehold } from '../client/leasehold.ts';
import { EMBEDDED_SERVER } from '../diagnosis/lock-servers.ts';
import { serve } from '../lock-server/server/serve.ts';
import { membersOf, serviceOfMembers } from '../lock-server/server/service-names.ts';
import { tlsNetwork } from '../lock-server/server/tls-network.ts';
import type { ApiServer } from './api-server/api-server.ts';
import { connectToServer } from './connect-to-server.ts';

interface RunningServer {
  stop(): Promise<void>;
}

/**
 * Runs lock servers inside an embedded API server. An embedded lock server starts when the first client looks up its
 * service name. While an external lock server runs with the same service name, the embedded lock server is stopped.
 */
export class LockServers {
  readonly #server: ApiServer;
  /** One client for each namespace. */
  readonly #clients = new Map<string, Promise<Leasehold>>();
  /**
   * The running reconcile loops, by namespace and service name. Each loop starts and stops one embedded lock server.
   */
  readonly #loops = new Map<string, Promise<void>>();
  readonly #closing = new AbortController();
  /** Epochs count whole seconds. Before this time, tokens could repeat those of a server that has just ended. */
  readonly #servesFrom = Math.floor(Date.now() / 1_000 + 1) * 1_000;

  constructor(server: ApiServer) {
    this.#server = server;
    server.handler.onLeaseWatch = (namespace, lease) => {
      const service = serviceOfMembers(lease);
      const key = `${namespace}/${lease}`;
      if (service === undefined || this.#loops.has(key) || this.#closing.signal.aborted) return;
      const loop = this.#reconcile(namespace, service).catch((error: unknown) => {
        // The lock server has failed, for example because its namespace was deleted. Remove the loop, so that the next
        // client starts a new lock server.
        this.#loops.delete(key);
        warn(service, error);
      });
      this.#loops.set(key, loop);
    };
  }

  /**
   * Stops the lock servers gracefully, with a handover of their locks. The locks then survive a restart of the API
   * server from its saved state.
   */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#loops.values());
    await Promise.all([...this.#clients.values()].map(async (client) => (await client).close()));
  }

  async #reconcile(namespace: string, service: string): Promise<void> {
    const { signal } = this.#closing;
    const leasehold = await this.#client(namespace);
    await pause(leasehold.clock, Math.max(0, this.#servesFrom - Date.now()), signal);
    const members = leasehold.group(membersOf(service));
    let own: RunningServer | undefined;
    try {
      for await (const { members: all } of members.observe({ signal })) {
        if (all.every(({ session }) => session.startsWith(`${EMBEDDED_SERVER}-`))) {
          own ??= startServer(leasehold, service);
        } else {
          await own?.stop();
          own = undefined;
        }
      }
    } finally {
      await own?.stop();
    }
  }

  #client(namespace: string): Promise<Leasehold> {
    let client = this.#clients.get(namespace);
    if (!client) {
      const options = {
        namespace,
        identity: EMBEDDED_SERVER,
        ttl: '5s',
        checkPermissions: false,
      } as const;
      client = connectToServer(this.#server, options);
      this.#clients.set(namespace, client);
    }
    return client;
  }
}

function startServer(leasehold: Leasehold, service: string): RunningServer {
  const end = new AbortController();
  const network = tlsNetwork({ port: 0, host: '127.0.0.1' });
  const stopped = serve(leasehold, service, { signal: end.signal, network }).catch(
    (error: unknown) => warn(service, error),
  );
  return {
    stop: async () => {
      end.abort();
      await stopped;
    },
  };
}

function warn(service: string, error: unknown): void {
  process.emitWarning(`the embedded lock server ${service} has ended: ${textOf(error)}`);
}
