import type { LeasePatch } from '../../../../src/kube/lease/lease-api.ts';
import type { HoldSpec } from '../../../../src/primitives/lock/context.ts';
import { QUEUE_PREFIX } from '../../../../src/protocol/record.ts';
import { pause } from '../../../../src/util/clock.ts';
import type { SentRequest } from '../../sim/world/network.ts';
import type { VirtualProcess } from '../../sim/world/process.ts';
import { ServerLoad, type ServerCapacity } from '../../sim/world/server-load.ts';
import { World } from './world.ts';

export const SPECS = {
  lock: { mode: 'exclusive' },
  readers: { mode: 'shared' },
  semaphore: { mode: 'permit', of: 3, weight: 1 },
} as const;

/** Whether the request is a merge patch with a resourceVersion. */
export function isConditional({ verb, name, body }: SentRequest): boolean {
  return (
    verb === 'patch' &&
    name === 'x' &&
    (body as Partial<LeasePatch>).metadata?.resourceVersion !== undefined
  );
}

interface CrowdedOptions extends ServerCapacity {
  readonly seed?: number;
  readonly roundTripMs?: number;
}

/** A cluster whose API server retries concurrent patches, with many processes that want the lock `x`. */
export class CrowdedWorld extends World {
  constructor({ seed = 1, roundTripMs = 4, ...capacity }: CrowdedOptions = {}) {
    super({ seed });
    this.latency = () => roundTripMs * (0.45 + 0.1 * this.random());
    this.load = new ServerLoad(this, capacity);
  }

  get tries(): number {
    return this.load?.tries.get('x') ?? Number.NaN;
  }

  spawn(count: number): VirtualProcess[] {
    return Array.from({ length: count }, () => this.process(`p${String(this.processes.length)}`));
  }

  async turn(process: VirtualProcess, spec: HoldSpec = SPECS.lock, holdMs = 20): Promise<void> {
    const held = await process.acquire('x', {}, spec);
    await pause(process.host, holdMs);
    await held.release();
  }

  async keepBusy(count: number): Promise<void> {
    const loop = async (process: VirtualProcess): Promise<never> => {
      for (;;) await this.turn(process);
    };
    for (const process of this.spawn(count)) void loop(process);
    await this.time.advance(2_000);
  }

  async untilQueued(count: number): Promise<void> {
    for (let step = 0; step < 500 && this.queue('x').length < count; step += 1)
      await this.time.advance(10);
    await this.time.advance(20);
  }

  /**
   * Lets `a` hold the lock, and replaces five waiters by new sessions in every round trip, as if they were served.
   * The entries need no processes, because clients never remove those of a newer version.
   */
  async endlessArrivals({ areAhead, mode = 'exclusive' }: { areAhead: boolean; mode?: string }) {
    this.load = undefined;
    this.latency = () => 10;
    const held = await this.time.settled(this.a.acquire('x'));
    let annotations: Record<string, string> = {};
    let handovers = 0;
    const replace = (count: number): void => {
      const removed = Object.fromEntries(Object.keys(annotations).map((key) => [key, null]));
      const { revision } = this.store;
      const ids = Array.from(
        { length: count },
        (_, index) => `${String(revision)}-${String(index)}`,
      );
      const fields = `ttl=15 mode=${mode} seen=${String(areAhead ? 1 : revision)}`;
      annotations = Object.fromEntries(
        ids.map((id) => [QUEUE_PREFIX + id, `v=2 session=s${id} uid=u ${fields}`]),
      );
      this.store.editByHand(
        'x',
        { annotations: { ...removed, ...annotations } },
        { leaseTransitions: (handovers += 1) },
      );
    };
    let cancel = (): void => undefined;
    const arrive = (): void => {
      replace(5);
      cancel = this.time.schedule(15, arrive);
    };
    arrive();
    return {
      end: async () => {
        cancel();
        replace(0);
        await this.time.settled(held.release());
      },
    };
  }
}
