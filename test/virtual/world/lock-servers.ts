import { expect } from 'vitest';
import type { Held } from '../../../src/lock/held.ts';
import type { ProcessOptions, VirtualProcess } from '../../sim/world/process.ts';
import { partitionOf } from '../../../src/lock-server/server/messages.ts';
import { STAGGER_MS } from '../../../src/lock-server/server/serve.ts';
import { must } from './helpers.ts';
import { World } from './world.ts';

export const SERVICE = 'orders';
export const LOCK = 'order-17';
/** What the owner of the lock's partition tells the next one. */
export const PARTITION = `${SERVICE}.server.partition-${String(partitionOf(LOCK))}`;
/** A server that ends hands the lock's partition over after this time. */
export const TURN_MS = partitionOf(LOCK) * STAGGER_MS;
export const TOLD = 'leasehold.dev/partition';

/** A lock server, until it is told to hand over. */
export interface Server {
  readonly process: VirtualProcess;
  handOver(): void;
}

export function serve(
  world: World,
  name: string,
  options: ProcessOptions = {},
  service = SERVICE,
): Server {
  const stop = new AbortController();
  const process = world.process(name, { ttl: 5, ...options });
  void process.serve(service, stop.signal).catch(() => undefined);
  return { process, handOver: () => stop.abort() };
}

/** One whose session outlasts all that servers promise. */
export function client(world: World, name: string, options: ProcessOptions = {}): VirtualProcess {
  return world.process(name, { ttl: 60, ...options });
}

export function acquire(process: VirtualProcess, lock = LOCK): Promise<Held> {
  return process.server(SERVICE).lock(lock).acquire();
}

/** It reaches API servers and no lock server any more. */
export function cutOff({ connections }: World, { host }: VirtualProcess): void {
  connections.cutOff.add(host);
}

export function breakAll({ connections }: World, { host }: VirtualProcess): void {
  for (const connection of connections.openOf(host)) connection.break();
}

/** Somebody who knows that the process is dead says so, or who only believes it. */
export function blank({ store }: World, { name }: VirtualProcess): void {
  for (const lease of store.names().filter((one) => one.startsWith(`${name}-`))) {
    store.editByHand(lease, {}, { holderIdentity: '' });
  }
}

/** The process is dead, and its supervisor says so. */
export function crash(world: World, { process }: Server): void {
  process.crash();
  blank(world, process);
}

/** A server, and clients as those of {@link client}. */
class ServedWorld extends World {
  readonly first: Server;

  constructor(options: ProcessOptions) {
    super();
    this.first = serve(this, 'first', options);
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

/** As it is while a server owns the partition that does not name its clients. */
export function removeList({ store }: World): void {
  const text = must(store.peek(PARTITION)).metadata.annotations?.[TOLD] ?? '';
  store.editByHand(PARTITION, { annotations: { [TOLD]: text.replace(/ clients=\S*/, '') } });
}

/** Fails if the next one is granted the lock while the first one relies on it, or never. */
export async function untilNext({ time }: World, held: Held, next: Promise<Held>): Promise<void> {
  const isBoth = next.then(() => held.valid);
  expect(await time.settled(isBoth, 60_000)).toBe(false);
}
