import { invalid, type LeaseholdError } from '../../util/errors.ts';
import type { Mode } from '../../protocol/mode.ts';
import { isPermits } from '../../protocol/permits.ts';
import type { Deps } from '../../util/deps.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import type { TaskTracker } from '../../callbacks/task-tracker.ts';
import type { Hold } from '../../primitives/hold/hold.ts';
import { Lock } from '../../primitives/hold/lock.ts';
import { ReadWriteLock } from '../../primitives/hold/read-write-lock.ts';
import { Semaphore } from '../../primitives/hold/semaphore.ts';
import type { SemaphoreOptions } from '../../primitives/hold/options.ts';
import type { Caller, Granter, CancelWait, LockBackend } from '../../primitives/hold/backend.ts';
import type { AdminQuery } from '../server/messages.ts';
import type { QueryResponses } from '../server/queries.ts';
import { numberText } from '../../util/arguments.ts';
import type { Reachability, Service } from './service.ts';
import type { LockSpec } from './lock-attempt.ts';
import { rejectUnsupported } from './options.ts';
import type { Message } from '../../util/message.ts';

const MAX_NAME_LENGTH = 1_024;

/**
 * A client for the lock servers that run as `leasehold server NAME` and keep locks in memory. Their locks are
 * independent of Lease-based locks with the same name. Create the client with {@link Leasehold.server}. See
 * `docs/guides/lock-server.md`.
 */
export class LockServer {
  readonly name: string;
  readonly #service: Service;
  readonly #wrap: <T extends object>(lock: T) => T;
  /** Distinguishes the locks of this client from those of other clients in the process. */
  readonly #scope: string;

  /** @internal */
  constructor(service: Service, scope: string, wrap: <T extends object>(lock: T) => T) {
    this.name = service.name;
    this.#service = service;
    this.#scope = scope;
    this.#wrap = wrap;
  }

  /** Returns the lock with this name, like {@link Leasehold.lock}. */
  lock(name: string, options: { readonly lockDelay?: undefined } = {}): Lock {
    rejectUnsupported(options);
    return this.#wrap(this.#lock(name, 'exclusive'));
  }

  /** Returns the read-write lock with this name, like {@link Leasehold.readWriteLock}. */
  readWriteLock(name: string, options: { readonly lockDelay?: undefined } = {}): ReadWriteLock {
    rejectUnsupported(options);
    const [read, write] = [this.#lock(name, 'shared'), this.#lock(name, 'exclusive')];
    return this.#wrap(new ReadWriteLock(name, this.#wrap(read), this.#wrap(write), this.name));
  }

  /**
   * Returns the semaphore with this name, like {@link Leasehold.semaphore}, but `resize` cannot change the number of
   * permits.
   */
  semaphore(name: string, options: { readonly permits: number }): Semaphore {
    rejectUnsupported(options as SemaphoreOptions);
    const { permits } = options;
    if (!isPermits(permits)) {
      throw invalid(`a semaphore must have 1 to 1,000,000 permits, not ${numberText(permits)}`);
    }
    const backend = new ServerLockBackend(this.#service, {
      lock: validateName(name),
      mode: 'permit',
      of: permits,
    });
    return this.#wrap(new Semaphore(name, backend, permits, cannotResize));
  }

  /** @internal See {@link Service.reach}. */
  reach(lock?: string): Promise<Reachability> {
    return this.#service.reach(lock);
  }

  /** @internal Sends an admin query: see `server/queries.ts`. */
  query<Q extends AdminQuery>(
    question: Q,
    lockOrPartition: string | number,
  ): Promise<QueryResponses[Q['what']]> {
    return this.#service.query(question, lockOrPartition);
  }

  #lock(name: string, mode: Mode): Lock {
    const backend = new ServerLockBackend(this.#service, { lock: validateName(name), mode, of: 1 });
    return new Lock(name, mode, backend, `${this.#scope} ${name}`);
  }
}

/** Implements a {@link Lock} or {@link Semaphore} by sending requests to a lock server. */
class ServerLockBackend implements LockBackend, Granter {
  readonly grantedBy: string;
  readonly deps: Deps;
  readonly tasks: TaskTracker;
  readonly #service: Service;
  readonly #spec: LockSpec;

  constructor(service: Service, spec: LockSpec) {
    this.grantedBy = `lock server ${service.name}`;
    this.deps = service.context.deps;
    this.tasks = service.context.tasks;
    this.#service = service;
    this.#spec = spec;
  }

  eventFields(): { lock: string; server: string } {
    return { lock: this.#spec.lock, server: this.#service.name };
  }

  /** @throws LeaseholdError `CLOSED` */
  granter(): Granter {
    this.#service.use();
    return this;
  }

  wait(
    caller: Caller,
    resolve: (held: Hold) => void,
    reject: (error: unknown) => void,
  ): CancelWait {
    const settle = (held: Hold | undefined): void => {
      if (held) resolve(held);
    };
    return this.#service.partitionFor(this.#spec.lock).wait(this.#spec, caller, settle, reject);
  }

  tryAcquire(caller: Caller): Promise<Hold | undefined> {
    return this.#service.partitionFor(this.#spec.lock).try(this.#spec, caller);
  }

  errorSince(): LeaseholdError | undefined {
    return this.#service.errorFor(this.#spec.lock);
  }

  explainWait(): Message {
    return { text: this.#service.partitionFor(this.#spec.lock).heldBy(this.#spec.lock) };
  }

  async requestRelease(reason = ''): Promise<number> {
    const { lock } = this.#spec;
    return (await this.#service.query({ what: 'ask', name: lock, reason }, lock)).asked;
  }

  status(options: StatusOptions): Promise<Status> {
    const { lock: name } = this.#spec;
    const { name: server, context } = this.#service;
    const query = (): Promise<unknown> => this.#service.query({ what: 'lock', name }, name);
    return context.status.ofServerLock({ name, server }, query, options);
  }
}

function validateName(name: string): string {
  if (typeof name === 'string' && name !== '' && name.length <= MAX_NAME_LENGTH) return name;
  throw invalid('a name must be a string of 1 to 1,024 characters');
}

function cannotResize(): Promise<void> {
  const message =
    'a semaphore of a lock server cannot be resized: change the number of permits in all programs that use it';
  return Promise.reject(invalid(message));
}
