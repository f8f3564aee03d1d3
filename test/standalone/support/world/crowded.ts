import type { LeasePatch } from '../../../../src/kube/lease/lease-api.ts';
import type { HoldSpec } from '../../../../src/primitives/lock/context.ts';
import { QUEUE_PREFIX } from '../../../../src/protocol/record.ts';
import { pause } from '../../../../src/util/clock.ts';
import type { SentRequest } from '../../sim/world/network.ts';
import type { VirtualProcess } from '../../sim/world/process.ts';
import { ServerLoad, testedMark, type ServerCapacity } from '../../sim/world/server-load.ts';
import { World } from './world.ts';

export const SPECS = {
  lock: { mode: 'exclusive' },
  readers: { mode: 'shared' },
  semaphore: { mode: 'permit', of: 3, weight: 1 },
} as const;

/** Whether the request is a patch that names a resourceVersion or tests an arrival mark. */
export function isConditional(request: SentRequest): boolean {
  if (request.verb !== 'patch' || request.name !== 'x') return false;
  const { metadata } = request.body as Partial<LeasePatch>;
  return metadata?.resourceVersion !== undefined || testedMark(request) !== undefined;
}

/** The annotations by which other newcomers have moved all marks, from the index `first` on. */
export function movedMarks(value: string, first = 0): Record<string, string> {
  const keys = Array.from({ length: 8 }, (_, index) => `leasehold-arrival-${index}`);
  return Object.fromEntries(keys.slice(first).map((key) => [key, value]));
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
    return Array.from({ length: count }, () => this.process(`p${this.processes.length}`));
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
   * Lets `a` hold the lock, and replaces five waiters in every round trip, as if they were served. All marks move.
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
      const ids = Array.from({ length: count }, (_, index) => `${revision}-${index}`);
      const fields = `ttl=15 mode=${mode} seen=${areAhead ? 1 : revision}`;
      annotations = Object.fromEntries(
        ids.map((id) => [QUEUE_PREFIX + id, `v=2 session=s${id} uid=u ${fields}`]),
      );
      const marks = movedMarks(String(revision), mode === 'shared' ? 1 : 0);
      this.store.editByHand(
        'x',
        { annotations: { ...removed, ...annotations, ...marks } },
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
