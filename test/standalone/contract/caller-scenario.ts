/**
 * Runs generated programs. The callers obey their signal, and read and then write a shared account.
 * They stay within the documented limits: a callback that succeeds leaves only reentrant calls running, and the
 * branches of one callback need not exclude each other.
 */
import assert from 'node:assert';
import type { Held, Leasehold } from '../../../src/index.ts';
import type { TestCluster, TestProcess } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';
import { isLeaseholdError } from '../../../src/util/errors.ts';
import type { CallerFault, Plan, Step, Steps } from './caller-plans.ts';
import { deleteSessions, type Protection } from './protected-work.ts';

const FAULT_MS = 28_000;
const DEADLINE_MS = 3_600_000;
const DEPOSIT: Plan = { steps: [{ kind: 'update', ms: 0 }] };
/** A loop's next try outlasts the branches that the failed try has left running. */
const RETRY: Plan = { steps: [...DEPOSIT.steps, { kind: 'update', ms: 35_000 }] };

interface Handle extends Pick<Protection, 'fence' | 'signal'> {
  readonly toReadLock?: () => Promise<Held>;
}

export type Callback = (handle: Handle) => Promise<void>;

/** One API that takes a callback, in one process. */
export interface CallbackApi {
  run(callback: Callback, options: { atMost?: number; reentrant?: boolean }): Promise<unknown>;
  /** A reentrant `acquire()`. */
  acquire?(): Promise<Handle & Pick<Held, 'release'>>;
}

export interface Traits {
  readonly hasServer?: boolean;
  readonly isReentrant?: boolean;
  /** A loop runs once in each process. It calls its callback again instead of reporting a loss. */
  readonly isLoop?: boolean;
}

export type Connect = (leasehold: Leasehold) => CallbackApi | Promise<CallbackApi>;

interface Client {
  readonly process: TestProcess;
  readonly api: CallbackApi;
}

/** One running callback. It shares its `transaction` with the calls that are nested in it. */
interface Frame extends Client {
  readonly transaction: symbol;
  readonly handle: Handle;
  readonly isNested: boolean;
  hasEnded: boolean;
}

/** A fenced resource that detects lost updates. */
class Account {
  readonly violations: string[] = [];
  /** A stalled process may write before its signal aborts. Only then may the fence have to reject a write. */
  readonly stalled = new Set<TestProcess>();
  readonly #writes: symbol[] = [];
  #fence = 0n;

  /** Returns the version. */
  read({ handle: { fence = 0n } }: Frame): number {
    if (fence > this.#fence) this.#fence = fence;
    return this.#writes.length;
  }

  write(frame: Frame, version: number, step: string): void {
    if (this.verify(frame, version, step)) this.#writes.push(frame.transaction);
  }

  /** Checks that nobody else has written since `version`. Returns false if the fence rejects the caller. */
  verify(frame: Frame, version: number, step: string): boolean {
    const { handle, process, transaction, isNested, hasEnded } = frame;
    const where = `${step} ${hasEnded ? 'after' : 'in'} the ${isNested ? 'nested' : 'outer'} callback`;
    handle.signal.throwIfAborted();
    this.read(frame);
    if ((handle.fence ?? 0n) < this.#fence) {
      if (!this.stalled.has(process)) this.violations.push(`${where}: no hold, and no abort`);
      return false;
    }
    if (this.#writes.slice(version).some((writer) => writer !== transaction)) {
      this.violations.push(`${where}: stale data passed the fence`);
    }
    return true;
  }
}

export class Scenario {
  readonly #account = new Account();
  readonly #tasks: Promise<unknown>[] = [];
  readonly #cluster: TestCluster;
  readonly #clock: Leasehold['clock'];
  readonly #connect: Connect;
  readonly #traits: Traits;

  constructor(cluster: TestCluster, connect: Connect, traits: Traits) {
    this.#cluster = cluster;
    this.#clock = cluster.process('clock').leasehold.clock;
    this.#connect = connect;
    this.#traits = traits;
  }

  /** Runs both plans, each with a rival that waits behind it. Returns the violations. */
  async run(first: Plan, second: Plan, sharesProcess: boolean): Promise<readonly string[]> {
    const a = await this.#client('a');
    const b = sharesProcess && !this.#traits.isLoop ? a : await this.#client('b');
    const rivals = [await this.#client('rival-a'), await this.#client('rival-b')] as const;
    const last = await this.#client('last');
    const firstStarted = this.#start(a, first);
    // These calls start outside of the first callback's async context, so they are not nested in it.
    await this.#until('the first caller', firstStarted);
    void this.#start(rivals[0], DEPOSIT);
    void this.#start(b, second).then(() => this.#start(rivals[1], DEPOSIT));
    while (this.#tasks.length > 0) await this.#until('a call', Promise.all(this.#tasks.splice(0)));
    await this.#until('the last caller, who needs a free lock,', this.#start(last, DEPOSIT));
    return this.#account.violations;
  }

  async #client(name: string): Promise<Client> {
    // An exit would end the stale work before it reaches the fence, which these scenarios test.
    const process = this.#cluster.process(name, { exitOnStuckWork: false });
    return { process, api: await this.#connect(process.leasehold) };
  }

  async #until(what: string, promise: Promise<unknown>): Promise<void> {
    const deadline = pause(this.#clock, DEADLINE_MS).then(() => assert.fail(`${what} hangs`));
    await this.#cluster.settled(Promise.race([promise, deadline]));
  }

  /** Makes the scenario wait for a task, also if its caller does not. */
  #track<T>(task: Promise<T>): Promise<T> {
    const onError = (error: unknown): void => {
      const isMistake = isLeaseholdError(error, 'INVALID_ARGUMENT') || error instanceof TypeError;
      if (isMistake) this.#account.violations.push(String(error));
    };
    this.#tasks.push(task.catch(onError));
    return task;
  }

  /** Resolves when the callback starts. */
  #start(client: Client, plan: Plan): Promise<void> {
    let tries = 0;
    return new Promise((resolve) => {
      const body = async (frame: Frame): Promise<void> => {
        resolve();
        tries += 1;
        const { steps, downgrade } = tries === 1 ? plan : RETRY;
        await this.#steps(frame, steps);
        if (!downgrade || !frame.handle.toReadLock) return;
        const version = this.#account.read(frame);
        const reading = await frame.handle.toReadLock();
        if (downgrade.fault) this.#inject(frame, downgrade.fault);
        await sleep(frame, downgrade.ms);
        this.#account.verify(frame, version, 'downgrade');
        await reading.release();
      };
      void this.#track(this.#call(client, body, plan.atMost ? { atMost: plan.atMost } : {}));
    });
  }

  /** Calls `run()`, and checks that it reports a loss or the callback's error. */
  async #call(
    from: Client & Partial<Frame>,
    body: (frame: Frame) => Promise<void> | void,
    options: Parameters<CallbackApi['run']>[1] = { reentrant: true },
  ): Promise<void> {
    const failures: unknown[] = [];
    await from.api.run(async (handle) => {
      const isNested = 'transaction' in from;
      const frame = { transaction: Symbol(), ...from, handle, isNested, hasEnded: false };
      try {
        await body(frame);
        const reason: unknown = handle.signal.reason;
        const isLoss = isLeaseholdError(reason, 'LOST') || isLeaseholdError(reason, 'EXPIRED');
        if (isLoss) failures.push(reason);
      } catch (error) {
        failures.push(error);
        throw error;
      } finally {
        frame.hasEnded = true;
      }
    }, options);
    if (this.#traits.isLoop) return;
    this.#account.violations.push(...failures.map((one) => `run() hid ${String(one)}`));
  }

  async #steps(frame: Frame, steps: Steps): Promise<void> {
    for (const step of steps) {
      frame.handle.signal.throwIfAborted();
      await this.#step(frame, step);
    }
  }

  async #step(frame: Frame, step: Step): Promise<void> {
    switch (step.kind) {
      case 'update':
        return this.#update(frame, step);
      case 'save': {
        const version = this.#account.read(frame);
        await sleep(frame, step.ms);
        // A branch that has outlived its callback is no longer nested, so only its own signal protects it.
        if (frame.hasEnded) frame.handle.signal.throwIfAborted();
        return this.#call(frame, (inner) => this.#account.write(inner, version, 'save'));
      }
      case 'acquire': {
        const handle = await frame.api.acquire?.();
        if (!handle) return;
        void this.#track(this.#update({ ...frame, handle }, step).finally(() => handle.release()));
        return;
      }
      case 'throw':
        throw new Error('declined');
      case 'fault':
        this.#inject(frame, step.fault);
        return;
      case 'parallel':
        await Promise.all(step.branches.map((steps) => this.#track(this.#steps(frame, steps))));
        return;
      case 'timeout':
        return Promise.race([
          this.#track(this.#steps(frame, step.steps)),
          sleep(frame, step.ms).then(() => Promise.reject(new Error('too slow'))),
        ]);
      case 'nested': {
        const nested = this.#track(this.#call(frame, (inner) => this.#steps(inner, step.steps)));
        if (step.result === 'awaited') await nested;
        if (step.result === 'caught') await Promise.allSettled([nested]);
      }
    }
  }

  async #update(frame: Frame, { kind, ms }: Step & { ms: number }): Promise<void> {
    const version = this.#account.read(frame);
    await sleep(frame, ms);
    this.#account.write(frame, version, kind);
  }

  #inject({ process, handle }: Frame, fault: CallerFault): void {
    const later = (heal: () => void): void =>
      void this.#track(pause(this.#clock, FAULT_MS).then(heal));
    switch (fault) {
      case 'outage':
        process.disconnect();
        later(() => process.reconnect());
        break;
      case 'stall':
        // Without a fencing token, nothing protects against a stall.
        if (handle.fence === undefined) break;
        this.#account.stalled.add(process);
        process.pause();
        later(() => process.resume());
        break;
      case 'session deletion':
        deleteSessions(this.#cluster, process);
        break;
      case 'close':
        void this.#track(process.leasehold.close());
    }
  }
}

function sleep({ process }: Client, ms: number): Promise<unknown> {
  return pause(process.leasehold.clock, ms);
}
