/**
 * A minimal lock client for comparing designs of the queue. It has no sessions and handles no failures, so it shows the
 * most that a design can gain.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from '../../harness/process/worker.ts';
import { monotonic } from '../../harness/util/statistics.ts';
import { LineSplitter } from '../../src/kube/transport/line-splitter.ts';
import { formatEntry } from '../../src/protocol/entry.ts';
import { versionOf, type Lease } from '../../src/protocol/lease.ts';
import { parseRecord, QUEUE_PREFIX } from '../../src/protocol/record.ts';
import { BareClient, entry, lockLease } from '../support/bare-client.ts';
import { runCallers, type Run } from './workload.ts';

/**
 * - `watch`: every waiter receives every change.
 * - `label`: a waiter's watch selects a label, which is set while the waiter is near the front.
 * - `poll`: a waiter far back polls, and opens a watch near the front.
 * - `rejoin`: like `watch`, but the write that releases the lock also rejoins the queue.
 */
export type Design = 'watch' | 'label' | 'poll' | 'rejoin';

const nearFront = 3;
const maxPollMilliseconds = 200;
const bare = new BareClient();
const id = `${process.pid}-1`;
const labelOf = (waiter: string): string => `near.leasehold.dev/${waiter}`;

/** The first entry of the queue counts as the holder. */
class PrototypeLock {
  readonly #name: string;
  readonly #design: Design;
  #lease: Lease | undefined;
  #queue: string[] = [];
  #onChange = (): void => undefined;
  #stopWatch: (() => void) | undefined;
  #handoverMs = 2;

  constructor(name: string, design: Design) {
    this.#name = name;
    this.#design = design;
  }

  async acquire(): Promise<void> {
    if (!this.#lease) await this.#request('GET');
    if (!this.#queue.includes(id)) await this.#patch(this.#entry(), {});
    const isNear = (): boolean => this.#queue.indexOf(id) <= nearFront;
    if (this.#design === 'label' && isNear()) await this.#patch(undefined, { [labelOf(id)]: '' });
    while (this.#design === 'poll' && !isNear()) await this.#poll();
    this.#stopWatch ??= await this.#watch();
    while (this.#queue[0] !== id) await new Promise<void>((wake) => (this.#onChange = wake));
  }

  async release(isWantedAgain: boolean): Promise<void> {
    const next = this.#queue
      .slice(1, 1 + nearFront)
      .map((waiter) => [labelOf(waiter), ''] as const);
    const labels = { ...Object.fromEntries(next), [labelOf(id)]: null };
    const rejoins = this.#design === 'rejoin' && isWantedAgain;
    await this.#patch(rejoins ? this.#entry() : null, this.#design === 'label' ? labels : {});
  }

  async close(): Promise<void> {
    if (this.#queue.includes(id)) await this.release(false);
    this.#stopWatch?.();
  }

  /** Uses the machine's clock as the order, so that no join sorts before the holder. */
  #entry(): string {
    return formatEntry({ ...entry, seen: process.hrtime.bigint() });
  }

  async #poll(): Promise<void> {
    this.#stopWatch?.();
    this.#stopWatch = undefined;
    const [start, position] = [monotonic(), this.#queue.indexOf(id)];
    await sleep(Math.min(maxPollMilliseconds, (position - nearFront) * this.#handoverMs));
    await this.#request('GET');
    this.#handoverMs = (monotonic() - start) / Math.max(1, position - this.#queue.indexOf(id));
  }

  #watch(): Promise<() => void> {
    const query = new URLSearchParams({
      watch: 'true',
      fieldSelector: `metadata.name=${this.#name}`,
      labelSelector: this.#design === 'label' ? labelOf(id) : '',
      resourceVersion: '0',
    });
    const lines = new LineSplitter();
    return bare.follow(`${bare.collection}?${query.toString()}`, (chunk) => {
      const line = [...lines.push(chunk)].at(-1);
      const event = line && (JSON.parse(line.toString()) as { type: string; object: Lease });
      if (event && event.type !== 'DELETED') this.#accept(event.object);
    });
  }

  #patch(text: string | null | undefined, labels: Record<string, string | null>): Promise<void> {
    const metadata = { labels, annotations: { [QUEUE_PREFIX + id]: text } };
    return this.#request('PATCH', JSON.stringify({ metadata }));
  }

  async #request(method: string, body?: string): Promise<void> {
    const path = `${bare.collection}/${this.#name}`;
    this.#accept(JSON.parse(await bare.send(method, path, body, 'merge-patch+json')) as Lease);
  }

  #accept(lease: Lease): void {
    if (this.#lease && versionOf(lease) <= versionOf(this.#lease)) return;
    this.#lease = lease;
    this.#queue = parseRecord(lease).queue.map((waiter) => waiter.id);
    this.#onChange();
  }
}

let design: Design = 'watch';

serve({
  use: (chosen: Design) => (design = chosen),
  async contend(run: Run) {
    // All workers but one get a conflict.
    await bare.send('POST', bare.collection, JSON.stringify(lockLease(run.lock))).catch(() => '');
    const lock = new PrototypeLock(run.lock, design);
    const turns = await runCallers(run, async () => {
      await lock.acquire();
      return { release: () => lock.release(monotonic() < run.until) };
    });
    await lock.close();
    return turns;
  },
  stop() {
    bare.close();
    return Promise.resolve();
  },
});
