import type { Lease } from '../../../../src/protocol/lease.ts';
import type { Workshop } from '../../../../src/kube/lease/compare-and-swap.ts';
import type { ListLeases } from '../../../../src/admin/repair/revoke.ts';
import { readSession, type PresentSession } from '../../../../src/session/session-state.ts';
import type { Host } from '../../../../src/testing/virtual/host.ts';
import { must, sessionOf } from './helpers.ts';
import type { World } from './world.ts';

/** The dependencies of admin commands, which run in a separate process named `op`. */
interface Tools {
  readonly workshop: Workshop;
  readonly list: ListLeases;
  readonly host: Host;
}

export function tools(world: World): Tools {
  const { workshop, host } = world.process('op');
  world.registry.person('op');
  const list: ListLeases = () =>
    Promise.resolve(world.store.names().map((name) => peek(world, name)));
  return { workshop, list, host };
}

/** Returns a copy of the stored Lease. Throws if it does not exist. */
export function peek(world: World, name: string): Lease {
  return structuredClone(must(world.store.peek(name)));
}

/** Reads the session of a process as an admin command does. Throws if it is not present. */
export async function present(
  world: World,
  workshop: Workshop,
  process: string,
): Promise<PresentSession> {
  const { name } = sessionOf(world, process).metadata;
  const session = await world.time.settled(readSession(workshop, name));
  if (session.state !== 'present') throw new Error(session.state);
  return session;
}
