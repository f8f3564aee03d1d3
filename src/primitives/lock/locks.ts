import { closed, invalid } from '../../util/errors.ts';
import { leaseName, newMetadata, type LeaseName } from '../../protocol/lease-name.ts';
import { LeaseView } from '../../kube/lease/lease-view.ts';
import { checkReason } from '../../protocol/metadata.ts';
import { ReleaseBatch } from './release-batch.ts';
import { requestRelease } from './release-request.ts';
import { findSemaphore, resize } from './resize.ts';
import { Cohort } from './cohort.ts';
import type { ExclusiveSpec, HoldSpec, LockContext } from './context.ts';
import { LockAll, type NamedLock } from '../hold/lock-all.ts';
import { Lock } from '../hold/lock.ts';
import { Recovery, type OnShutdown } from './recovery.ts';
import { Semaphore } from '../hold/semaphore.ts';
import { removeDead } from './try-once.ts';
import { waitCause, type WaitCause } from './wait-cause.ts';
import type { LockBackend } from '../hold/backend.ts';

/** The number of `Locks` instances created. It distinguishes the locks of different clients in one process. */
let instanceCount = 0;

/** The locks of one process in one namespace. */
export class Locks {
  readonly recovery: Recovery;
  readonly #number = (instanceCount += 1);
  readonly #context: LockContext;
  readonly #cohorts = new Map<string, Cohort>();
  readonly #closing = new AbortController();

  constructor(context: LockContext, onShutdown?: OnShutdown) {
    this.recovery = new Recovery(context, onShutdown);
    this.#context = context;
  }

  /** @param together - the locks of the same `lockAll()`, which a dead holder of this lock may hold too */
  lock(
    original: string,
    spec: HoldSpec = { mode: 'exclusive' },
    together?: readonly LeaseName[],
  ): Lock {
    const name = leaseName(original);
    const where = `${this.#number} ${name.lease}`;
    return new Lock(name.original, spec.mode, this.#backend(name, spec, together), where);
  }

  /** Combines locks, sorted by Lease name so that all programs acquire them in the same order. */
  lockAll<N extends string>(originals: readonly N[], spec: ExclusiveSpec = {}): LockAll<N> {
    const names = [...new Set(originals)];
    if (names.length === 0) {
      throw invalid('lockAll needs the name of at least one lock');
    }
    const together = names.map((name) => leaseName(name));
    const byLease = new Map<string, NamedLock<N>>();
    for (const name of names) {
      const { lease } = leaseName(name);
      const { lock, names: others } = byLease.get(lease) ?? {
        lock: this.lock(name, { ...spec, mode: 'exclusive' }, together),
        names: [],
      };
      byLease.set(lease, { lock, names: [...others, name] });
    }
    // Do not use `localeCompare`: locales differ between machines.
    const ordered = [...byLease].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one);
    return new LockAll(names, ordered, this.#context);
  }

  semaphore(
    original: string,
    permits: number,
    { lockDelay, mustKeepLimit = false }: Pick<HoldSpec, 'lockDelay' | 'mustKeepLimit'> = {},
  ): Semaphore {
    const name = leaseName(original);
    const backend = this.#backend(name, { mode: 'permit', of: permits, lockDelay, mustKeepLimit });
    const { api, deps } = this.#context;
    const casContext = { api, clock: deps.clock };
    const resizeTo = async (limit: number): Promise<void> => {
      this.#checkOpen();
      // Retry if the semaphore was resized concurrently: the last write wins.
      for (;;) {
        const snapshot = await findSemaphore(casContext, original, permits);
        if (!snapshot || (await resize(casContext, snapshot, limit)).kind !== 'changed') return;
      }
    };
    return new Semaphore(name.original, backend, permits, resizeTo);
  }

  removeDead(name: string, signal: AbortSignal): Promise<void> {
    return removeDead(this.#context, leaseName(name), signal);
  }

  waitCause(name: string): WaitCause | undefined {
    const { lease } = leaseName(name);
    const cohort = [...this.#cohorts.values()].find(({ target }) => target.name.lease === lease);
    return cohort && waitCause(cohort.target);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([...this.#cohorts.values()].map((cohort) => cohort.close()));
  }

  #checkOpen(): void {
    if (this.#closing.signal.aborted) throw closed();
  }

  #backend(name: LeaseName, spec: HoldSpec, together: readonly LeaseName[] = []): LockBackend {
    const context = this.#context;
    const { api, deps, tasks, status } = context;
    return {
      deps,
      tasks,
      eventFields: () => ({ lock: name.original }),
      granter: this.#cohortOf(name, spec),
      onTimeout: () => {
        if (spec.callerRecovers) return;
        for (const one of [...together, name]) this.recovery.onTimeout(one);
      },
      requestRelease: async (reason = '') => {
        this.#checkOpen();
        checkReason(reason);
        return requestRelease(context, name.lease, reason);
      },
      status: (options) =>
        status.ofLease({ metadata: newMetadata('lock', name, api.namespace) }, options),
    };
  }

  /**
   * Returns a function that finds or creates the lock's `Cohort`, the queue of this process's callers. The function
   * looks up the cohort on every call, because idle cohorts are deleted.
   */
  #cohortOf(name: LeaseName, spec: HoldSpec): () => Cohort {
    const { mode, of = 1, lockDelay = 0, more = '' } = spec;
    // The key includes the fields of the entry, because callers that differ in them cannot share one.
    const key = `${mode} ${of} ${lockDelay} ${more} ${name.lease}`;
    return () => {
      const known = this.#cohorts.get(key);
      if (known) return known;
      const context = this.#context;
      const view = new LeaseView(context.api, name.lease, context.deps);
      const releases = mode === 'permit' ? new ReleaseBatch() : undefined;
      const cohort = new Cohort(
        { context, name, spec, view, releases },
        () => void this.#cohorts.delete(key),
      );
      this.#cohorts.set(key, cohort);
      if (this.#closing.signal.aborted) void cohort.close();
      return cohort;
    };
  }
}
