import { invalid, type LeaseholdError } from '../../util/errors.ts';
import { lockDelaySeconds } from '../../protocol/lock-delay.ts';
import type { Mode } from '../../protocol/mode.ts';
import { isPermits } from '../../protocol/permits.ts';
import type { Parts } from '../../util/parts.ts';
import type { Status, StatusOptions } from '../../protocol/status.ts';
import type { Works } from '../../util/works.ts';
import type { Held } from '../../primitives/lock/held.ts';
import { Lock } from '../../primitives/lock/lock.ts';
import { ReadWriteLock } from '../../primitives/lock/read-write-lock.ts';
import { Semaphore, type SemaphoreOptions } from '../../primitives/lock/semaphore.ts';
import type { Caller, Granter, Leave, LockBackend } from '../../primitives/lock/until-held.ts';
import type { Question } from '../server/messages.ts';
import type { Told } from '../server/questions.ts';
import type { Reach, Service } from './service.ts';
import type { Wish } from './want.ts';

const MOST_NAME = 1_024;

/**
 * A client for the in-memory locks of the servers that run as `leasehold server NAME`. These locks are independent of
 * `leasehold.lock` locks with the same name. See `docs/lock-server.md`. Create it with {@link Leasehold.server}.
 */
export class LockServer {
  readonly name: string;
  readonly #service: Service;
  readonly #pass: <T extends object>(lock: T) => T;
  /** Distinguishes the locks of this client from those of other clients in the process. */
  readonly #place: string;

  /** @internal */
  constructor(service: Service, place: string, pass: <T extends object>(lock: T) => T) {
    this.name = service.name;
    this.#service = service;
    this.#place = place;
    this.#pass = pass;
  }

  /** Returns the lock with this name, like {@link Leasehold.lock}. */
  lock(name: string, options: { readonly lockDelay?: never } = {}): Lock {
    refuseLockDelay(options);
    return this.#pass(this.#lock(name, 'exclusive'));
  }

  /** Returns the read-write lock with this name, like {@link Leasehold.readWriteLock}. */
  readWriteLock(name: string, options: { readonly lockDelay?: never } = {}): ReadWriteLock {
    refuseLockDelay(options);
    const [read, write] = [this.#lock(name, 'shared'), this.#lock(name, 'exclusive')];
    return this.#pass(new ReadWriteLock(name, read, write, this.name));
  }

  /**
   * Returns the semaphore with this name, like {@link Leasehold.semaphore}, but `resize` cannot change the number of
   * permits.
   */
  semaphore(name: string, options: { readonly permits: number }): Semaphore {
    refuseLockDelay(options as SemaphoreOptions);
    const { permits } = options;
    if (!isPermits(permits)) {
      throw invalid(`a semaphore has from 1 to 1,000,000 permits: it is ${String(permits)}`);
    }
    const served = new ServedLock(this.#service, {
      lock: checked(name),
      mode: 'permit',
      of: permits,
    });
    return this.#pass(new Semaphore(name, served, permits, cannotResize));
  }

  /** @internal See {@link Service.reach}. */
  reach(lock?: string): Promise<Reach> {
    return this.#service.reach(lock);
  }

  /** @internal Sends an admin query: see `server/queries.ts`. */
  query<Q extends Question>(question: Q, where: string | number): Promise<Told[Q['what']]> {
    return this.#service.query(question, where);
  }

  #lock(name: string, mode: Mode): Lock {
    const served = new ServedLock(this.#service, { lock: checked(name), mode, of: 1 });
    return new Lock(name, mode, served, `${this.#place} ${name}`);
  }
}

/** The backend of a {@link Lock} or {@link Semaphore} that a lock server grants. */
class ServedLock implements LockBackend, Granter {
  readonly grantedBy: string;
  readonly parts: Parts;
  readonly works: Works;
  readonly #service: Service;
  readonly #wish: Wish;

  constructor(service: Service, wish: Wish) {
    this.grantedBy = `lock server ${service.name}`;
    this.parts = service.context.parts;
    this.works = service.context.works;
    this.#service = service;
    this.#wish = wish;
  }

  /** @throws LeaseholdError `CLOSED` */
  granter(): Granter {
    this.#service.use();
    return this;
  }

  wait(caller: Caller, resolve: (held: Held) => void, reject: (error: unknown) => void): Leave {
    const settle = (held: Held | undefined): void => {
      if (held) resolve(held);
    };
    return this.#service.seatOf(this.#wish.lock).wait(this.#wish, caller, settle, reject);
  }

  tryAcquire(caller: Caller): Promise<Held | undefined> {
    return this.#service.seatOf(this.#wish.lock).try(this.#wish, caller);
  }

  troubleSince(): LeaseholdError | undefined {
    return this.#service.troubleOf(this.#wish.lock);
  }

  heldBy(): string | undefined {
    return this.#service.seatOf(this.#wish.lock).heldBy(this.#wish.lock);
  }

  async requestRelease(reason = ''): Promise<number> {
    const { lock } = this.#wish;
    return (await this.#service.query({ what: 'ask', name: lock, reason }, lock)).asked;
  }

  status(options: StatusOptions): Promise<Status> {
    const { lock: name } = this.#wish;
    const { name: server, context } = this.#service;
    const query = (): Promise<unknown> => this.#service.query({ what: 'lock', name }, name);
    return context.status.ofServed({ name, server }, query, options);
  }
}

function checked(name: string): string {
  if (typeof name === 'string' && name !== '' && name.length <= MOST_NAME) return name;
  throw invalid('a name is any string of 1 to 1,024 characters');
}

function refuseLockDelay({ lockDelay }: Pick<SemaphoreOptions, 'lockDelay'>): void {
  if (lockDelaySeconds(lockDelay) === undefined) return;
  throw invalid(
    'locks of a lock server have no lockDelay: leave it out, or use a lock in a Lease, of leasehold.lock()',
  );
}

function cannotResize(): Promise<void> {
  const message =
    'a semaphore of a lock server cannot be resized: change the number of permits in all programs that use it';
  return Promise.reject(invalid(message));
}
