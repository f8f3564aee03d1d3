import { isLeaseholdError } from '../../../../src/util/errors.ts';
import { isFree } from '../../../../src/protocol/election-lease.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import type { Workshop } from '../../../../src/kube/lease/compare-and-swap.ts';
import {
  findHolder,
  releaseHolder,
  tellHolder,
} from '../../../../src/admin/repair/release-by-force.ts';
import { askToResign, findLeader } from '../../../../src/admin/repair/resign.ts';
import { revoke, settleLocks } from '../../../../src/admin/repair/revoke.ts';
import { readSession } from '../../../../src/session/session-state.ts';
import type { Dice } from '../world/dice.ts';
import type { VirtualProcess } from '../world/process.ts';
import type { World } from '../world/world.ts';

interface Person {
  readonly workshop: Workshop;
  /** Declares the attempt id or session uid that the administrator will remove, even if its process is alive. */
  readonly means: (target: string) => void;
}

/** Simulates an administrator who runs repair commands, each in a new process. */
export class OnCall {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Revokes all sessions of a process that is known to be dead, as `leasehold revoke` does. */
  async mend(crashed: VirtualProcess): Promise<void> {
    const { workshop } = this.#person();
    const own = this.#world.store.names().filter((name) => name.startsWith(`${crashed.name}-`));
    for (const name of own) await expected(() => this.#revoke(workshop, name));
  }

  /** Revokes a random session, whose process may be alive. */
  async revokeAny(dice: Dice): Promise<void> {
    const { workshop, means } = this.#person();
    const name = dice.pick(this.#world.store.withRole('session'));
    if (name !== undefined) await expected(() => this.#revoke(workshop, name, means));
  }

  /** Releases a random lock by force. */
  async releaseAny(dice: Dice): Promise<void> {
    const { workshop, means } = this.#person();
    const name = dice.pick(this.#world.store.withRole('lock'));
    if (name === undefined) return;
    await expected(async () => {
      const { holder } = await findHolder(workshop, name);
      if (!holder) return;
      means(holder.id);
      const { kind } = await releaseHolder(workshop, holder);
      if (kind === 'released') await tellHolder(workshop, holder);
    });
  }

  /** Asks the leader of a random election to resign. */
  async resignAny(dice: Dice): Promise<void> {
    const { workshop } = this.#person();
    const name = dice.pick(this.#world.store.withRole(undefined));
    if (name === undefined) return;
    await expected(async () => {
      const term = await findLeader(workshop, name);
      if (term && !isFree(term.lease)) await askToResign(workshop, term, undefined);
    });
  }

  /** @param declareTarget - called with the uid of the session before it is revoked */
  async #revoke(
    workshop: Workshop,
    name: string,
    means: (uid: string) => void = () => undefined,
  ): Promise<void> {
    const { store } = this.#world;
    const session = await readSession(workshop, name);
    if (session.state !== 'present') return;
    const uid = session.lease.metadata.uid ?? '';
    means(uid);
    const revoked = await revoke(workshop, session, true);
    if (revoked.kind === 'gone') return;
    const list = (): Promise<Lease[]> =>
      Promise.resolve(store.names().flatMap((each) => store.peek(each) ?? []));
    await settleLocks(workshop, list, { name, uid });
  }

  #person(): Person {
    const { registry, processes } = this.#world;
    const name = `op${String(processes.length)}`;
    const { workshop } = this.#world.process(name);
    return { workshop, means: (target) => registry.person(name, target) };
  }
}

/** Ignores leasehold errors, which are expected if the API server is unreachable or the Lease is edited in a loop. */
async function expected(task: () => Promise<unknown>): Promise<void> {
  try {
    await task();
  } catch (error) {
    if (!isLeaseholdError(error)) throw error;
  }
}
