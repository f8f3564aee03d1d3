import type { Group, Status } from './group.ts';

/** Follows a group from a baseline on. */
export class Monitor {
  readonly group: Group;
  /** Since when all have worked without a loss, on the clock of `performance.now()`. Infinity while some do not work. */
  workingSince = 0;
  readonly #baseline: Status;
  #latest: Status;

  constructor(group: Group, baseline: Status) {
    this.group = group;
    this.#baseline = baseline;
    this.#latest = baseline;
  }

  /** The latest status, with the losses and connections since the baseline. */
  get status(): Status {
    const { working, lost, connections } = this.#latest;
    return {
      working,
      lost: lost - this.#baseline.lost,
      connections: connections.map(
        (count, index) => count - (this.#baseline.connections[index] ?? 0),
      ),
    };
  }

  async poll(): Promise<void> {
    const status = await this.group.status();
    const isHealthy = status.working === this.group.size && status.lost === this.#latest.lost;
    this.workingSince = isHealthy ? Math.min(this.workingSince, performance.now()) : Infinity;
    this.#latest = status;
  }
}
