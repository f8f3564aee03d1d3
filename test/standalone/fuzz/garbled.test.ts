// @module-tag long
import { seeded } from '../../../harness/util/random.ts';
import { describe, expect, it } from 'vitest';
import { Leasehold } from '../../../src/client/leasehold.ts';
import { pause } from '../../../src/util/clock.ts';
import { isLeaseholdError, type LeaseholdErrorCode } from '../../../src/util/errors.ts';
import type { ApiHandler } from '../../../src/testing/api-server/handler.ts';
import { DirectRequests } from '../../../src/testing/virtual/direct-requests.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import type { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { TestApiServer } from '../testing/api-server-fixture.ts';
import { forAll, expectNoCrash } from './budget.ts';
import { GarbledRequests, corruptions, type Corruption } from './garbled-requests.ts';

const PHASE_MS = 12_000;
const TTL_SECONDS = 4;
const TIMES = { leaseDuration: '4s', renewDeadline: '3s', retryPeriod: '500ms' } as const;
/**
 * The limit on the average request rate of a process with one lock and one election. A busy loop would send thousands.
 */
const MAX_REQUESTS_PER_SECOND = 120;

/** A simulated process that uses a lock and an election, and whose API responses can be corrupted. */
class FuzzedProcess {
  readonly host: VirtualHost;
  readonly requests: GarbledRequests;
  readonly leasehold: Leasehold;
  readonly codes = new Set<LeaseholdErrorCode>();
  /** How often the process held the lock, and how often it was leader. */
  held = 0;
  led = 0;
  isValid: () => boolean = () => false;
  leads: () => boolean = () => false;

  constructor(
    world: { time: VirtualTime; handler: ApiHandler },
    name: string,
    choices: Corruption[],
  ) {
    this.host = new VirtualHost(world.time);
    const direct = new DirectRequests(world.handler, this.host, world.handler.tokens.ofUser(name));
    this.requests = new GarbledRequests(direct, choices);
    this.leasehold = new Leasehold(
      this.requests,
      { clock: this.host, random: seeded(1), observe: () => undefined },
      { namespace: 'default', identity: { name, owner: undefined }, ttl: TTL_SECONDS },
      () => undefined,
    );
  }

  async useLocks(isOver: () => boolean): Promise<void> {
    const lock = this.leasehold.lock('lock');
    for (let turn = 0; !isOver(); turn += 1) {
      await this.#expected(async () => {
        const held =
          turn % 3 === 2 ? await lock.tryAcquire() : await lock.acquire({ timeout: 7_000 });
        if (!held) return;
        this.held += 1;
        this.isValid = () => held.valid;
        await pause(this.host, (turn % 4) * 400);
        this.isValid = () => false;
        await held.release();
      });
      await pause(this.host, 50);
    }
  }

  async useElection(isOver: () => boolean): Promise<void> {
    const election = this.leasehold.election('election', TIMES);
    for (let turn = 0; !isOver(); turn += 1) {
      await this.#expected(async () => {
        const timeout = new AbortController();
        const cancel = this.host.schedule(7_000, () => timeout.abort());
        const term = await election.acquire({ signal: timeout.signal }).finally(cancel);
        this.led += 1;
        this.leads = () => term.valid;
        await pause(this.host, (turn % 4) * 600);
        this.leads = () => false;
        await term.resign();
      });
      await pause(this.host, 50);
    }
  }

  async observe(signal: AbortSignal): Promise<void> {
    for await (const leader of this.leasehold.election('election', TIMES).observe({ signal })) {
      expect(typeof (leader?.identity ?? '')).toBe('string');
    }
  }

  async #expected(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isLeaseholdError(error)) throw error;
      this.codes.add(error.code);
    }
  }
}

describe('corrupted API responses', () => {
  expectNoCrash();

  it('never cause two holders, a busy loop or a crash, and the client recovers afterwards', () =>
    forAll(25, [corruptions], async (choices) => {
      const { time, handler } = new TestApiServer();
      const healthy = new FuzzedProcess({ time, handler }, 'sound', []);
      const fuzzed = new FuzzedProcess({ time, handler }, 'fuzzed', choices);
      let overlaps = 0;
      time.afterStep(() => {
        if (healthy.isValid() && fuzzed.isValid()) overlaps += 1;
        if (healthy.leads() && fuzzed.leads()) overlaps += 1;
      });

      const end = time.now + PHASE_MS;
      const isOver = (): boolean => time.now >= end;
      const watching = new AbortController();
      const observing = fuzzed.observe(watching.signal);
      const working = Promise.all(
        [healthy, fuzzed].flatMap((one) => [one.useLocks(isOver), one.useElection(isOver)]),
      );
      await time.advance(PHASE_MS);
      fuzzed.requests.isGarbling = false;
      expect(overlaps).toBe(0);
      const perSecond = fuzzed.requests.sent / (PHASE_MS / 1_000);
      expect(perSecond).toBeLessThan(MAX_REQUESTS_PER_SECOND);

      await time.settled(working, 120_000);
      const held = await time.settled(fuzzed.leasehold.lock('lock').acquire(), 60_000);
      const term = await time.settled(
        fuzzed.leasehold.election('election', TIMES).acquire(),
        60_000,
      );
      expect([held.valid, term.valid]).toEqual([true, true]);
      watching.abort();
      await time.settled(
        Promise.all([fuzzed.leasehold.close(), healthy.leasehold.close(), observing]),
      );
      expect(fuzzed.host.timers + healthy.host.timers).toBe(0);
      expect(overlaps).toBe(0);
    }));
});
