import { expect } from 'vitest';
import type { Held } from '../../../../src/primitives/lock/held.ts';
import type { ProcessOptions, VirtualProcess } from '../../sim/world/process.ts';
import { partitionOf } from '../../../../src/lock-server/server/messages.ts';
import { STAGGER_MS } from '../../../../src/lock-server/server/serve.ts';
import { must } from './helpers.ts';
import { World } from './world.ts';

export const SERVICE = 'orders';
export const LOCK = 'order-17';
/** What the owner of the lock's partition tells the next one. */
export const PARTITION = `${SERVICE}.server.partition-${String(partitionOf(LOCK))}`;
/** A server that ends hands the lock's partition over after this time. */
export const TURN_MS = partitionOf(LOCK) * STAGGER_MS;
const TOLD = 'leasehold.dev/partition';

/** A lock server, until it is told to hand over. */
export interface Server {
  readonly process: VirtualProcess;
  handOver(): void;
}

export function acquire(process: VirtualProcess, lock = LOCK): Promise<Held> {
  return process.server(SERVICE).lock(lock).acquire();
}

/** A world in which lock servers can be started, and can fail. */
export class ServerWorld extends World {
  serve(name: string, options: ProcessOptions = {}, service = SERVICE): Server {
    const stop = new AbortController();
    const process = this.process(name, { ttl: 5, ...options });
    void process.serve(service, stop.signal).catch(() => undefined);
    return { process, handOver: () => stop.abort() };
  }

  /** The same, when it has run for so many milliseconds. */
  async serveFor(name: string, duration: number): Promise<Server> {
    const server = this.serve(name);
    await this.time.advance(duration);
    return server;
  }

  /** One whose session outlasts all that servers promise. */
  client(name: string, options: ProcessOptions = {}): VirtualProcess {
    return this.process(name, { ttl: 60, ...options });
  }

  /** It reaches API servers and no lock server any more. */
  cutOff({ host }: VirtualProcess): void {
    this.connections.cutOff.add(host);
  }

  breakAll({ host }: VirtualProcess): void {
    for (const connection of this.connections.openOf(host)) connection.break();
  }

  /** Somebody who knows that the process is dead says so, or who only believes it. */
  blank({ name }: VirtualProcess): void {
    for (const lease of this.store.names().filter((one) => one.startsWith(`${name}-`))) {
      this.store.editByHand(lease, {}, { holderIdentity: '' });
    }
  }

  /** The process is dead, and its supervisor says so. */
  crash({ process }: Server): void {
    process.crash();
    this.blank(process);
  }

  /** What the owner of the lock's partition tells the next one. Setting it is an edit by hand. */
  get told(): string {
    return must(this.store.peek(PARTITION)).metadata.annotations?.[TOLD] ?? '';
  }

  set told(text: string) {
    this.store.editByHand(PARTITION, { annotations: { [TOLD]: text } });
  }

  /** As it is while a server owns the partition that does not name its clients. */
  removeList(): void {
    this.told = this.told.replace(/ clients=\S*/, '');
  }

  /** Fails if the next one is granted the lock while the first one relies on it, or never. */
  async untilNext(held: Held, next: Promise<Held>): Promise<void> {
    const isBoth = next.then(() => held.valid);
    expect(await this.time.settled(isBoth, 60_000)).toBe(false);
  }
}

/** A server, and clients as those of {@link ServerWorld.client}. */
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

/** The same, and the first client holds the lock. */
export async function occupied(options: ProcessOptions = {}) {
  const world = served(options);
  return Object.assign(world, { held: await world.time.settled(acquire(world.a)) });
}

/** The same, and the second client has waited for the lock for so many milliseconds. */
export async function awaited(waitedFor: number, options: ProcessOptions = {}) {
  const world = await occupied(options);
  const next = acquire(world.b);
  await world.time.advance(waitedFor);
  return Object.assign(world, { next });
}
