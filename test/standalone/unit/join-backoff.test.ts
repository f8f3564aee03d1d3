/** Pins each rule of the backoff. Only `npm run bench -- crowd` on a real API server shows whether a rule pays off. */
import { describe, expect, it } from 'vitest';
import type { HoldSpec, LockTarget } from '../../../src/primitives/lock/context.ts';
import { JoinBackoff } from '../../../src/primitives/lock/join/join-backoff.ts';
import { ROLE_LABEL } from '../../../src/protocol/lease.ts';
import { parseRecord, QUEUE_PREFIX, type LockRecord } from '../../../src/protocol/record.ts';

const FAR_BACK = 4;

interface Options {
  readonly roundTripMs?: number;
  /** The duration of a CREATE that has conflicted first. */
  readonly createMs?: number;
  /** By default, each random delay has its maximum. */
  readonly random?: number;
  readonly spec?: HoldSpec;
}

/** A waiter whose first conditional write has just conflicted. */
class Newcomer {
  now = 0;
  readonly backoff: JoinBackoff;
  readonly #mode: string;
  #queue: [string, string][] = [];
  #attempts = 0;
  #handovers = 0;

  constructor({
    roundTripMs = 10,
    createMs,
    random = 1,
    spec = { mode: 'exclusive' },
  }: Options = {}) {
    const deps = { clock: { now: () => this.now }, random: () => random };
    this.#mode = spec.mode;
    this.backoff = new JoinBackoff(
      { context: { deps }, spec, view: {} } as unknown as LockTarget,
      () => undefined,
    );
    if (createMs !== undefined) this.backoff.onCreateConflict(createMs);
    this.#observe();
    this.backoff.onResponse(roundTripMs);
    this.conflict();
  }

  /** Adds waiters, by default of new sessions. */
  arrive(count: number, session?: string): this {
    for (let index = 0; index < count; index += 1) {
      const id = String((this.#attempts += 1));
      const text = `v=1 session=${session ?? `s${id}`} uid=u ttl=15 mode=${this.#mode} seen=1`;
      this.#queue.push([`${QUEUE_PREFIX}0a-${id}`, text]);
    }
    return this.#observe();
  }

  drain(): this {
    this.#queue = [];
    return this.#observe();
  }

  /** Counts grants whose entries came and went between two polls. */
  handOver(count: number): this {
    this.#handovers += count;
    return this.#observe();
  }

  wait(ms: number): this {
    this.now += ms;
    return this;
  }

  conflict(): this {
    this.backoff.onConflict(this.#record);
    return this;
  }

  /** Returns the delay of the next write. */
  advance({ position = 0, isFree = false } = {}): number {
    this.backoff.advance(position, isFree);
    return this.backoff.delayMs;
  }

  #observe(): this {
    this.backoff.observe(this.#record);
    return this;
  }

  get #record(): LockRecord {
    const annotations = Object.fromEntries(this.#queue);
    return parseRecord({
      metadata: { name: 'x', resourceVersion: '1', labels: { [ROLE_LABEL]: 'lock' }, annotations },
      spec: { leaseTransitions: this.#handovers },
    });
  }
}

function inCrowd(options?: Options): Newcomer {
  const waiter = new Newcomer(options).arrive(30).drain();
  waiter.advance();
  return waiter;
}

describe('a probing waiter', () => {
  it('sends the patch after one round trip, but reading its delay changes nothing', () => {
    const waiter = new Newcomer();
    expect(waiter.advance()).toBe(10);
    expect([waiter.wait(10).backoff.delayMs, waiter.backoff.isConditional]).toEqual([0, true]);
    expect([waiter.advance(), waiter.backoff.isConditional]).toEqual([0, false]);
  });

  it('prefers late moments of its window', () => {
    expect(new Newcomer({ roundTripMs: 100, random: 0.1 }).advance()).toBeGreaterThan(50);
  });

  it('does not wait longer for a single arrival', () => {
    expect(new Newcomer().arrive(1).advance()).toBe(10);
  });

  it('waits half a round trip for each early arrival, and less for later ones', () => {
    const delayAfter = (arrivals: number) =>
      new Newcomer({ roundTripMs: 400 }).arrive(arrivals).advance();
    expect(delayAfter(5) - delayAfter(4)).toBe(200);
    expect(delayAfter(15) - delayAfter(14)).toBe(50);
  });

  it('waits for a gap between arrivals, unless the record changes fast', () => {
    expect(new Newcomer().arrive(2).advance()).toBe(30);
    expect(new Newcomer().arrive(2).handOver(1).advance()).toBe(15);
  });

  it('waits for no gap among a few readers', () => {
    const delayAfter = (arrivals: number) =>
      new Newcomer({ spec: { mode: 'shared' } }).wait(100).arrive(arrivals).advance();
    expect([delayAfter(10), delayAfter(11)]).toEqual([0, 30]);
  });

  it('waits for no gap among a few processes that come back', () => {
    expect(new Newcomer().wait(100).arrive(3).advance()).toBe(30);
    expect(new Newcomer().wait(100).arrive(3).arrive(1, 's1').advance()).toBe(0);
  });

  it('that reads tries to enter once more, and ignores a few arrivals in its second window', () => {
    const waiter = new Newcomer({ spec: { mode: 'shared' } }).arrive(1).wait(100);
    expect([waiter.advance({ isFree: true }), waiter.backoff.isConditional]).toEqual([0, true]);
    expect(waiter.conflict().arrive(3).advance({ isFree: true })).toBe(10);
    waiter.wait(10).advance({ isFree: true });
    expect(waiter.backoff.isConditional).toBe(false);
  });

  it('waits as long as its CREATE took, up to a second', () => {
    expect(new Newcomer({ createMs: 700 }).advance()).toBe(700);
    expect(new Newcomer({ createMs: 5_000 }).advance()).toBe(1_000);
  });

  it('limits its delay, more so for a free lock, and most for a missing record', () => {
    const waiter = new Newcomer({ roundTripMs: 5_000 }).arrive(5);
    expect(waiter.advance()).toBe(10_000);
    expect(waiter.advance({ isFree: true })).toBe(2_000);
    waiter.backoff.observe(undefined);
    expect(waiter.advance({ isFree: true })).toBe(500);
  });

  it('concludes a crowd from fewer arrivals if the queue is long', () => {
    const waiters = [
      new Newcomer().arrive(29).drain(),
      new Newcomer().arrive(30).drain(),
      new Newcomer().arrive(9).arrive(11, 's1'),
      new Newcomer().arrive(10).arrive(10, 's1'),
    ];
    for (const waiter of waiters) waiter.advance();
    expect(waiters.map(({ backoff }) => backoff.isCrowded)).toEqual([false, true, false, true]);
  });
});

describe('a waiter in a crowd', () => {
  it('sends the patch after a conflict only if arrivals have become rare', () => {
    expect(inCrowd().wait(1_000).arrive(5).conflict().backoff.isConditional).toBe(false);
    expect(inCrowd().wait(1_000).arrive(15).conflict().backoff.isConditional).toBe(true);
  });

  it('about doubles its delay with each conflict, up to two seconds', () => {
    const waiter = inCrowd();
    expect(waiter.advance()).toBe(160);
    expect(Array.from({ length: 4 }, () => waiter.conflict().advance())).toEqual([
      310, 610, 1_210, 2_000,
    ]);
  });

  it('waits longer with each check, also without a conflict', () => {
    expect(inCrowd().wait(160).handOver(5).advance({ position: FAR_BACK })).toBe(480);
  });

  it('never checks again at once', () => {
    expect(inCrowd({ random: 0 }).advance()).toBeGreaterThan(50);
  });

  it('checks less often if the API server is slow, but at least every ten seconds', () => {
    expect(inCrowd({ roundTripMs: 300 }).advance()).toBeGreaterThan(5_000);
    expect(inCrowd({ roundTripMs: 5_000 }).advance()).toBe(10_000);
  });

  it('ignores one slow response, but not two', () => {
    const waiter = inCrowd();
    waiter.backoff.onResponse(1_000);
    expect(waiter.conflict().advance()).toBeLessThan(1_000);
    waiter.backoff.onResponse(1_000);
    expect(waiter.conflict().advance()).toBe(10_000);
  });

  it.each([
    ['stays out of a fast lock whose entries its polls miss', 10, 100, FAR_BACK, true],
    ['writes near the front of a fast lock', 10, 100, FAR_BACK - 1, false],
    ['writes to a slow lock', 10, 20, FAR_BACK, false],
    ['stays out of a lock that is as fast as a slow network allows', 400, 20, FAR_BACK, true],
  ])('%s', (_, roundTripMs, handovers, position, staysOut) => {
    const waiter = inCrowd({ roundTripMs }).wait(10_000).handOver(handovers);
    expect(waiter.advance({ position }) > 0).toBe(staysOut);
  });

  it('writes to a lock whose waiters come and go without a handover', () => {
    expect(inCrowd().wait(1_000).arrive(10).drain().advance({ position: FAR_BACK })).toBe(0);
  });

  it('reaches its time limit only near the front', () => {
    const [near, far] = [inCrowd(), inCrowd()];
    near.wait(20_000).advance();
    far.wait(20_000).advance({ position: FAR_BACK });
    expect([near.backoff.isConditional, far.backoff.isConditional]).toEqual([false, true]);
  });

  it('polls until ten seconds after the record has changed fast', () => {
    const waiter = inCrowd();
    waiter.wait(1_000).handOver(10).advance();
    expect(waiter.wait(9_999).backoff.shouldPoll).toBe(true);
    expect(waiter.wait(1).backoff.shouldPoll).toBe(false);
  });
});
