import { expect, onTestFinished } from 'vitest';
import type { Held } from '../../../../src/primitives/lock/held.ts';
import type { Fault, SentRequest } from '../../sim/world/network.ts';
import type { VirtualProcess } from '../../sim/world/process.ts';
import { World as SimulatedWorld } from '../../sim/world/world.ts';
import { Crew } from './crew.ts';

/**
 * The simulated world, in a test that says itself what goes wrong. A test names what it needs of it, which is made then:
 * `const { time, a, b } = new World()`.
 */
export class World extends SimulatedWorld {
  readonly world = this;

  get crew(): Crew {
    return new Crew(this);
  }

  get a(): VirtualProcess {
    return this.#first('a');
  }

  get b(): VirtualProcess {
    return this.#first('b');
  }

  get c(): VirtualProcess {
    return this.#first('c');
  }

  get d(): VirtualProcess {
    return this.#first('d');
  }

  #first(name: string): VirtualProcess {
    return this.processes.find((process) => process.name === name) ?? this.process(name);
  }

  /** If nothing has gone wrong with any request, the test has tested nothing, and fails. */
  override inject(choose: (request: SentRequest) => Fault | undefined): () => void {
    let befell = false;
    onTestFinished(() => {
      if (!befell) throw new Error('no request has met a fault that was injected');
    });
    return super.inject((request) => {
      const fault = choose(request);
      befell ||= fault !== undefined;
      return fault;
    });
  }

  /** The same goes wrong with each request that matches, until the returned function is called. */
  injectEach(matches: (request: SentRequest) => boolean, fault: Fault): () => void {
    return this.inject((request) => (matches(request) ? fault : undefined));
  }

  /** No packet reaches or leaves the process for so many milliseconds. */
  async outage({ host }: VirtualProcess, duration: number): Promise<void> {
    host.cut = true;
    await this.time.advance(duration);
    host.cut = false;
  }

  /** The process stands still for so many milliseconds. */
  async standstill({ host }: VirtualProcess, duration: number): Promise<void> {
    host.pause();
    await this.time.advance(duration);
    host.resume();
  }

  /** The requests that are sent in the next so many milliseconds. */
  async sentWithin(duration: number): Promise<SentRequest[]> {
    const before = this.requests.length;
    await this.time.advance(duration);
    return this.requests.slice(before);
  }

  /** What the promise resolves with, and after how many milliseconds. */
  async timed<T>(promise: Promise<T>, limit?: number): Promise<{ value: T; took: number }> {
    const from = this.time.now;
    const value = await this.time.settled(promise, limit);
    return { value, took: this.time.now - from };
  }

  /** Releases the lock as soon as it is granted, which has to be within `limit` milliseconds. */
  async passOn(waiting: Promise<Held>, limit?: number): Promise<void> {
    const held = await this.time.settled(waiting, limit);
    await this.time.settled(held.release());
  }

  /** Closes the processes. Fails if a Lease is left, or one of their timers. */
  async closeAll(...processes: readonly VirtualProcess[]): Promise<void> {
    await this.time.settled(Promise.all(processes.map((process) => process.close())));
    expect(this.store.names()).toEqual([]);
    for (const { host } of processes) expect(host.timers).toBe(0);
  }
}
