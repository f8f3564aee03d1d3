import { compareAndSwap, type CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { unlessNotFound } from '../../../kube/status-error.ts';
import type { Lease } from '../../../protocol/lease.ts';
import { parseRecord, type LockRecord } from '../../../protocol/record.ts';

/** The latest known record of one lock: from the cache, or from a newer response. */
export class KnownRecord {
  readonly #cas: CasContext;
  readonly #name: string;
  #record: LockRecord | undefined;
  /** The cache is behind our own reads and writes until it has reached this resourceVersion. */
  #minVersion: bigint | undefined;

  constructor(cas: CasContext, name: string) {
    this.#cas = cas;
    this.#name = name;
  }

  /** Undefined if the lock has no Lease. */
  get record(): LockRecord | undefined {
    return this.#record;
  }

  async load(cached: LockRecord | undefined): Promise<void> {
    if (this.#minVersion === undefined || (cached && cached.version >= this.#minVersion)) {
      this.#minVersion = undefined;
      this.#record = cached;
      return;
    }
    // The known record is newer than the cached one. The watch event that ends this lag causes another reconcile.
    if (cached && this.#record) return;
    const lease = await this.#read();
    this.#record = lease && parseRecord(lease);
    if (!lease && !cached) this.#minVersion = undefined;
  }

  /** Reads the record from the API server, bypassing the cache. */
  async refresh(): Promise<void> {
    this.update(await this.#read());
  }

  /**
   * Stores the response to a read or write, so that the next reconcile does not go back to an older cached record.
   *
   * @param lease - undefined if the lock has no Lease
   */
  update(lease: Lease | undefined): LockRecord | undefined {
    if (lease === this.#record?.lease) return this.#record;
    const deletedAfter = this.#record?.version ?? 0n;
    this.#record = lease && parseRecord(lease);
    this.#minVersion = this.#record?.version ?? deletedAfter + 1n;
    return this.#record;
  }

  /**
   * Changes an existing record by compare-and-swap, unless `edit` returns undefined.
   *
   * @returns whether a write is known to have succeeded
   */
  replace(edit: (record: LockRecord) => Lease | undefined): Promise<boolean> {
    return compareAndSwap(this.#cas, this.#name, { lease: this.#record?.lease }, (lease) => {
      const record = this.update(lease);
      const edited = record && edit(record);
      if (!edited) return { result: false };
      return {
        write: () => this.#cas.api.replace(edited),
        done: (response) => {
          this.update(response as Lease);
          return true;
        },
      };
    });
  }

  async #read(): Promise<Lease | undefined> {
    return unlessNotFound(await this.#cas.api.get(this.#name), `lock ${this.#name}`)?.body;
  }
}
