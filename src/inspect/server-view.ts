import { leaseName } from '../protocol/lease-name.ts';
import { PARTITIONS } from '../lock-server/server/messages.ts';
import { membersOf, serviceNames } from '../lock-server/server/service-names.ts';
import type { Facts, ServerFacts } from './facts.ts';
import type { Snapshot } from './snapshot.ts';
import type { LockServerView } from './views.ts';

/** The set of internal locks that lock servers use for membership and partition ownership. */
export class InternalLocks {
  readonly #leases = new Set<string>();

  /** Adds the internal locks of every lock server in `all`. */
  addServers(all: Iterable<Facts>): void {
    for (const { kind, namespace, name } of all) {
      if (kind !== 'server') continue;
      for (const lock of [membersOf(name), ...shardsOf(name)]) {
        this.#leases.add(`${namespace}/${leaseName(lock).lease}`);
      }
    }
  }

  has({ namespace, lease }: Pick<Facts, 'namespace' | 'lease'>): boolean {
    return this.#leases.has(`${namespace}/${lease}`);
  }
}

function shardsOf(server: string): readonly string[] {
  const { shards } = serviceNames(server);
  return Array.from({ length: PARTITIONS }, (_, number) => `${shards}.shard-${number}`);
}

/** The members of a lock server and the partitions that each one owns, derived from the server's internal locks. */
export function serverView(
  { namespace, name, lease }: ServerFacts,
  snapshot: Snapshot,
): LockServerView {
  const holdersIn = (lock: string) => {
    const facts = snapshot.lockNamed(namespace, lock);
    return facts ? snapshot.lock(facts).holders : [];
  };
  const owners = shardsOf(name).map((shard) =>
    holdersIn(shard).find((owner) => owner.sessionState === 'live' && !owner.void),
  );
  const servers = holdersIn(membersOf(name)).map((member) => {
    const { session, sessionState, process, pod, metadata } = member;
    const address = metadata?.address;
    return {
      session,
      sessionState,
      process,
      pod,
      address: typeof address === 'string' ? address : null,
      parts: owners.filter((owner) => owner?.session === session).length,
    };
  });
  const partsWithoutServer = owners.flatMap((owner, number) => (owner ? [] : [number]));
  const missing = partsWithoutServer.length;
  return {
    kind: 'LockServer',
    namespace,
    name,
    lease,
    state: missing === 0 ? 'serving' : missing < PARTITIONS ? 'partial' : 'down',
    servers,
    parts: PARTITIONS,
    partsWithoutServer,
  };
}
