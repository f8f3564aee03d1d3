import { setTimeout as sleep } from 'node:timers/promises';
import type { Line } from '../harness/pods/pod-logs.ts';
import { eventually } from '../harness/process/program.ts';
import type { World } from '../harness/pods/world.ts';
import type { Contender } from './contender.ts';

/**
 * The number of Pods: one holds the lock and two wait. Each round uses new Pods, because the kubelet delays restarts
 * after repeated container exits.
 */
const pods = 3;
/** Time for the machine to become idle before the kill. */
const pauseMilliseconds = 2_000;

/** A group of Pods that use the same lock implementation. One Pod holds the lock, and the others wait. */
export class Succession implements AsyncDisposable {
  /** The name of the lock. The leasehold test application ignores this field and uses a fixed lock name. */
  readonly lock: string;
  readonly #world: World;
  readonly #contender: Contender;
  readonly #names: readonly string[];

  private constructor(world: World, contender: Contender, prefix: string) {
    this.lock = `${prefix}-${contender.name}`;
    this.#world = world;
    this.#contender = contender;
    this.#names = Array.from({ length: pods }, (_, index) => `${this.lock}-${String(index)}`);
  }

  /** @param prefix - the prefix of the lock's and the Pods' names; must differ in each round */
  static async begin(world: World, contender: Contender, prefix: string): Promise<Succession> {
    const succession = new Succession(world, contender, prefix);
    for (const name of succession.#names) {
      const spec = contender.podSpec(succession.lock);
      await world.create('/api/v1', 'pods', { metadata: { name }, spec });
    }
    const { pod } = await succession.holder();
    await succession.#untilLogged('waiting', pods - 1, (line) => line.pod !== pod);
    return succession;
  }

  /** Waits for the first holder. */
  async holder(): Promise<Line> {
    const [holder] = await this.#untilLogged('holds', 1);
    return holder;
  }

  /**
   * Kills the holder and waits for the next one.
   *
   * @param kill - kills the holder and returns the time of the kill
   */
  async next(kill: (holder: Line) => Promise<number>): Promise<Failover> {
    const holder = await this.holder();
    await sleep(pauseMilliseconds);
    const killedAt = await kill(holder);
    const [, next] = await this.#untilLogged('holds', 2);
    const isSamePod = next?.pod === holder.pod;
    return { killedAt, grantedAt: next?.at ?? Number.NaN, isSamePod };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const path = this.#world.path('/api/v1', 'pods');
    for (const name of this.#names) {
      await this.#world.client.expect('DELETE', `${path}/${name}?gracePeriodSeconds=1`);
    }
    await eventually('the deletion of the Pods', async () => {
      const { items } = await this.#world.client.expect<{ items: Pod[] }>('GET', path);
      const isThere = items.some(({ metadata }) => this.#names.includes(metadata.name));
      return isThere ? undefined : true;
    });
  }

  async #untilLogged(
    event: string,
    count: number,
    matches: (line: Line) => boolean = () => true,
  ): Promise<[Line, ...Line[]]> {
    const parse = (line: Line): Line => this.#contender.parseLine(line);
    const [first, ...others] = await this.#world.logs.until(
      `${event} of ${this.lock}`,
      (line) => this.#names.includes(line.pod) && parse(line).event === event && matches(line),
      count,
    );
    return [parse(first), ...others.map(parse)];
  }
}

/** One failover. Both times are Unix time in milliseconds, on the node's clock. */
export interface Failover {
  readonly killedAt: number;
  /** When the next holder acquired the lock. */
  readonly grantedAt: number;
  /** Whether the killed Pod acquired the lock again after its container restarted. */
  readonly isSamePod: boolean;
}

interface Pod {
  readonly metadata: { readonly name: string };
}
