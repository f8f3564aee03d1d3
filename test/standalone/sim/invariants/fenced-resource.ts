import { Violation } from './violation.ts';

/** A resource that is protected by a lock and checks fencing tokens, such as a database row. */
export class FencedResource {
  readonly #name: string;
  #fence = -1n;
  #order: number | undefined = 0;
  accepted = 0;
  /** Number of writes that were rejected because a later holder had already written. */
  refused = 0;

  constructor(name: string) {
    this.#name = name;
  }

  /**
   * Accepts or rejects a write by its fencing token. Also checks that every rejected write comes from an outdated
   * holder.
   *
   * @param order - the true sequence number of the writer's grant, which only the simulator knows. If undefined, the
   *   check is skipped
   * @throws Violation `stale-write`
   */
  write(fence: bigint, order: number | undefined): void {
    const isAccepted = fence >= this.#fence;
    const last = this.#order;
    const isStale = order === undefined || last === undefined ? !isAccepted : order < last;
    if (isAccepted === isStale) {
      const verb = isAccepted ? 'accepted' : 'refused';
      const grants = `grant ${String(order)}, the last write was of ${String(this.#order)}`;
      throw new Violation('stale-write', `${this.#name} ${verb} ${fence}: ${grants}`);
    }
    if (isStale) {
      this.refused += 1;
      return;
    }
    this.accepted += 1;
    this.#fence = fence;
    this.#order = order;
  }
}
