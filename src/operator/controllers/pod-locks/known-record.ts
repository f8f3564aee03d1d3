import { compareAndSwap, type CasContext } from '../../../kube/lease/compare-and-swap.ts';
import { writeRecord } from '../../../kube/lease/write-record.ts';
import { isConflict, isMissing, type Outcome } from '../../../kube/outcome.ts';
import { unlessNotFound } from '../../../kube/status-error.ts';
import { labeled, ROLE_LABEL, type Lease } from '../../../protocol/lease.ts';
import { podOfEntry } from '../../../protocol/pod-lock/entry.ts';
import type { RecordWrite } from '../../../protocol/pod-lock/plan/draft.ts';
import { parseRecord, recordIn, type LockRecord } from '../../../protocol/record.ts';

/** Other writers have won each attempt of a compare-and-swap. That is normal for a busy lock. */
export class ContentionError extends Error {}

/** The latest known record of one lock: from the cache, or from a newer response. */
export class KnownRecord {
  /** Whether {@link refresh} has succeeded since the last {@link load}. */
  isFresh = false;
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

  get hasLostLabel(): boolean {
    return this.#record !== undefined && !this.#record.lease.metadata.labels?.[ROLE_LABEL];
  }

  async load(cached: LockRecord | undefined): Promise<void> {
    this.isFresh = false;
    // The watch also reports the removal of the role label as a deletion. Only a read can tell them apart.
    if (!cached && this.#minVersion === undefined && this.#record && hasPods(this.#record)) {
      this.#minVersion = this.#record.version;
      this.#record = undefined;
    }
    if (this.#minVersion === undefined || (cached && cached.version >= this.#minVersion)) {
      this.#minVersion = undefined;
      this.#record = cached;
      return;
    }
    // The known record is newer than the cached one. The watch event that ends this lag causes another reconcile.
    if (cached && this.#record) return;
    this.#record = recordIn(await this.#read());
    if (!this.#record && !cached) this.#minVersion = undefined;
  }

  /** Reads the record from the API server, bypassing the cache. */
  async refresh(): Promise<void> {
    this.#update(await this.#read());
    this.isFresh = true;
  }

  /**
   * Stores the response to a read or write, so that the next reconcile does not go back to an older cached record.
   *
   * @param lease - undefined if the lock has no Lease
   */
  #update(lease: Lease | undefined): void {
    if (lease === this.#record?.lease) return;
    const deletedAfter = this.#record?.version ?? 0n;
    this.#record = lease && parseRecord(lease);
    this.#minVersion = this.#record?.version ?? deletedAfter + 1n;
  }

  /** Changes the record by compare-and-swap. Returns the write that is known to have succeeded. */
  write(next: () => RecordWrite | undefined): Promise<RecordWrite | undefined> {
    let hasConflicted = false;
    return compareAndSwap(this.#cas, this.#name, { lease: this.#record?.lease }, (lease) => {
      hasConflicted = false;
      this.#update(lease);
      const write = next();
      if (!write) return { result: undefined };
      return {
        write: async () => {
          const outcome = await this.#send(write);
          hasConflicted = isConflict(outcome) || (isMissing(outcome) && lease !== undefined);
          return outcome;
        },
        done: (response) => {
          const isDeleted = write.type === 'settle' && write.change.action === 'delete';
          this.#update(isDeleted ? undefined : (response as Lease));
          return write;
        },
      };
    }).catch(async (error: unknown) => {
      if (!hasConflicted) throw error;
      // This throws if the real error was the read after the conflict.
      await this.refresh();
      throw new ContentionError(`lock ${this.#name} is busy`, { cause: error });
    });
  }

  /** Restores the role label if the Lease has lost it. Without it, no change of the lock causes a reconcile. */
  restoreLabel(): Promise<void> {
    return compareAndSwap(this.#cas, this.#name, { lease: this.#record?.lease }, (lease) => {
      this.#update(lease);
      if (!lease || !this.hasLostLabel) return { result: undefined };
      return {
        write: () => this.#cas.api.replace(labeled(lease, { [ROLE_LABEL]: 'lock' })),
        done: (response) => this.#update(response as Lease),
      };
    });
  }

  async #send(write: RecordWrite): Promise<Outcome<unknown>> {
    if (write.type === 'settle')
      return (await writeRecord(this.#cas, write.record, write.change)).outcome;
    const { api } = this.#cas;
    return write.type === 'create' ? api.create(write.lease) : api.replace(write.lease);
  }

  async #read(): Promise<Lease | undefined> {
    return unlessNotFound(await this.#cas.api.get(this.#name), `lock ${this.#name}`)?.body;
  }
}

function hasPods({ holders, queue }: LockRecord): boolean {
  return holders.some(podOfEntry) || queue.some(podOfEntry);
}
