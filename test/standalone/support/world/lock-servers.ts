import { expect } from 'vitest';
import type { Held } from '../../../../src/primitives/hold/held.ts';
import type { ProcessOptions, VirtualProcess } from '../../sim/world/process.ts';
import { partitionOf } from '../../../../src/lock-server/server/messages.ts';
import { STAGGER_MS } from '../../../../src/lock-server/server/serve.ts';
import { must } from './helpers.ts';
import { World } from './world.ts';

export const SERVICE = 'orders';
export const LOCK = 'order-17';
/**
 * The name of the Lease for the partition that contains `LOCK`. The server that owns the partition stores state in this
 * Lease for the next owner.
 */
export const PARTITION = `${SERVICE}.server.partition-${partitionOf(LOCK)}`;
/**
 * The delay from the start of a server's shutdown until the handover of the partition that contains `LOCK`. A server
 * hands its partitions over one by one.
 */
export const HANDOVER_DELAY_MS = partitionOf(LOCK) * STAGGER_MS;
const PARTITION_ANNOTATION = 'leasehold.dev/partition';

/** A lock server that runs until `handOver` is called. */
export interface Server {
  readonly process: VirtualProcess;
  handOver(): void;
}

export function acquire(process: VirtualProcess, lock = LOCK): Promise<Held> {
  return process.server(SERVICE).lock(lock).acquire();
}

/** A simulated cluster in which tests can start lock servers and make them fail. */
export class ServerWorld extends World {
  serve(name: string, options: ProcessOptions = {}, service = SERVICE): Server {
    const stop = new AbortController();
    const process = this.process(name, { ttl: 5, ...options });
    void process.serve(service, stop.signal).catch(() => undefined);
    return { process, handOver: () => stop.abort() };
  }

  /** Starts a server and lets it run for `duration` milliseconds. */
  async serveFor(name: string, duration: number, options: ProcessOptions = {}): Promise<Server> {
    const server = this.serve(name, options);
    await this.time.advance(duration);
    return server;
  }

  /** Creates a client with a session TTL of 60 s. The session then outlasts any lock validity that a server grants. */
  client(name: string, options: ProcessOptions = {}): VirtualProcess {
    return this.process(name, { ttl: 60, ...options });
  }

  /** Disconnects a process from all lock servers. It can still reach the API servers. */
  cutOff({ host }: VirtualProcess): void {
    this.connections.cutOff.add(host);
  }

  breakAll({ host }: VirtualProcess): void {
    for (const connection of this.connections.openOf(host)) connection.break();
  }

  /** Revokes the sessions of a process, whether or not it is really dead. */
  revokeSessions({ name }: VirtualProcess): void {
    for (const lease of this.store.names().filter((one) => one.startsWith(`${name}-`))) {
      this.store.editByHand(lease, {}, { holderIdentity: '' });
    }
  }

  /** Crashes a server and revokes its sessions, as its supervisor would. */
  crash({ process }: Server): void {
    process.crash();
    this.revokeSessions(process);
  }

  /**
   * The annotation of the `PARTITION` Lease in which a server stores state for the partition's next owner. The setter
   * simulates a manual edit.
   */
  get partitionState(): string {
    return must(this.store.peek(PARTITION)).metadata.annotations?.[PARTITION_ANNOTATION] ?? '';
  }

  set partitionState(text: string) {
    this.store.editByHand(PARTITION, { annotations: { [PARTITION_ANNOTATION]: text } });
  }

  /** Removes the client list from the partition's annotation, as if the owning server had stored no list. */
  removeList(): void {
    this.partitionState = this.partitionState.replace(/ clients=\S*/, '');
  }

  /** Waits until `next` is granted. Fails if `held` is still valid at that moment, or if the grant never comes. */
  async untilNext(held: Held, next: Promise<Held>): Promise<void> {
    const isBoth = next.then(() => held.valid);
    expect(await this.time.settled(isBoth, 60_000)).toBe(false);
  }
}

/** A simulated cluster with one running lock server. Its clients have the long TTL of {@link ServerWorld.client}. */
class ServedWorld extends ServerWorld {
  readonly first: Server;

  constructor(options: ProcessOptions) {
    super();
    this.first = this.serve('first', options);
  }

  override process(name: string, options: ProcessOptions = {}): VirtualProcess {
    return super.process(name, { ttl: 60, ...options });
  }
}

export function served(options: ProcessOptions = {}): ServedWorld {
  return new ServedWorld(options);
}

/** Sets up a server, with client `a` holding the lock. */
export async function withHolder(options: ProcessOptions = {}) {
  const world = served(options);
  return Object.assign(world, { held: await world.time.settled(acquire(world.a)) });
}

/** Sets up a server and two clients: `a` holds the lock, and `b` has waited for `waitedFor` milliseconds. */
export async function withWaiter(waitedFor: number, options: ProcessOptions = {}) {
  const world = await withHolder(options);
  const next = acquire(world.b);
  await world.time.advance(waitedFor);
  return Object.assign(world, { next });
}
