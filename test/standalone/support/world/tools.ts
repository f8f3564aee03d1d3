import type { Lease } from '../../../../src/protocol/lease.ts';
import type { CasContext } from '../../../../src/kube/lease/compare-and-swap.ts';
import type { ListLeases } from '../../../../src/session/revoke.ts';
import {
  readSession,
  type PresentSession,
} from '../../../../src/session/liveness/session-state.ts';
import type { VirtualHost } from '../../../../src/testing/virtual/host.ts';
import { must, sessionOf } from './helpers.ts';
import type { World } from './world.ts';

/** The dependencies of admin commands, which run in a separate process named `op`. */
interface AdminTools {
  readonly casContext: CasContext;
  readonly list: ListLeases;
  readonly host: VirtualHost;
}

export function adminTools(world: World): AdminTools {
  const { casContext, host } = world.process('op');
  world.registry.markAdministrator('op');
  const list: ListLeases = () =>
    Promise.resolve(world.store.names().map((name) => peek(world, name)));
  return { casContext, list, host };
}

/** Returns a copy of the stored Lease. Throws if it does not exist. */
export function peek(world: World, name: string): Lease {
  return structuredClone(must(world.store.peek(name)));
}

/** Reads the session of a process in the same way as an admin command. Throws unless its state is `present`. */
export async function present(
  world: World,
  casContext: CasContext,
  process: string,
): Promise<PresentSession> {
  const { name } = sessionOf(world, process).metadata;
  const session = await world.time.settled(readSession(casContext, name));
  if (session.state !== 'present') throw new Error(session.state);
  return session;
}
