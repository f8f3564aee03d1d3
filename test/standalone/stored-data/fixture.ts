import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Leasehold } from '../../../src/client/leasehold.ts';
import type { StoreState } from '../../../src/testing/api-server/object-store.ts';
import { JobLockWorld } from '../pod-locks/job-lock-world.ts';
import { must } from '../support/world/helpers.ts';

export interface Fixture {
  readonly now: number;
  readonly store: StoreState;
  readonly tokens: Readonly<Record<string, string>>;
  readonly jobs?: readonly ReturnType<JobLockWorld['job']>[];
}

export function readFixture(name: string): unknown {
  return JSON.parse(readFileSync(join(import.meta.dirname, 'fixtures', `${name}.json`), 'utf8'));
}

/** A cluster with the objects of a fixture, at the moment at which their writers were killed. */
export class RestoredWorld extends JobLockWorld {
  readonly #tokens: Fixture['tokens'];
  /** A process of the checkout. */
  readonly client: Leasehold = this.process('new', '').leasehold;

  private constructor({ store, tokens, jobs = [] }: Fixture) {
    super(1, store);
    this.#tokens = tokens;
    for (const job of jobs) this.jobs.set(job.metadata.name, job);
  }

  static async open(name: string): Promise<RestoredWorld> {
    const fixture = readFixture(name) as Fixture;
    const world = new RestoredWorld(fixture);
    await world.time.advance(fixture.now - world.time.now);
    return world;
  }

  storedToken(name: string): bigint {
    return BigInt(must(this.#tokens[name]));
  }

  settled<T>(promise: Promise<T>): Promise<T> {
    return this.time.settled(promise);
  }

  /** Returns the value of the promise, and how many virtual seconds it took. */
  async timed<T>(promise: Promise<T>): Promise<[T, number]> {
    const from = this.time.now;
    return [await this.settled(promise), (this.time.now - from) / 1_000];
  }
}
