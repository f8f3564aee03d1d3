/** Pins each rule of the backoff. Only `npm run bench -- crowd` on a real API server shows whether a rule pays off. */
import { describe, expect, it } from 'vitest';
import { Urgency } from '../../../src/kube/transport/urgency.ts';
import type { HoldSpec, LockTarget } from '../../../src/primitives/lock/context.ts';
import { JoinBackoff } from '../../../src/primitives/lock/join/join-backoff.ts';
import { ROLE_LABEL } from '../../../src/protocol/lease.ts';
import {
  HOLDER_PREFIX,
  parseRecord,
  QUEUE_PREFIX,
  type LockRecord,
} from '../../../src/protocol/record.ts';

const FAR_BACK = 4;

interface Options {
  readonly lowestMs?: number;
  /** By default, each random delay has its maximum, and a random mark is the last one. */
  readonly random?: number;
  readonly mode?: HoldSpec['mode'];
  readonly dueAt?: number;
}

interface LockState {
  readonly holder: 'creator' | 'granted' | 'none';
  readonly waiting: number;
  readonly handovers: number;
  readonly arrivals: number;
}

class Newcomer {
  now = 0;
  readonly backoff: JoinBackoff;
  #lock: LockState = { holder: 'granted', waiting: 1, handovers: 0, arrivals: 0 };

  constructor({ lowestMs = 10, random = 1 - 1e-9, mode = 'exclusive', dueAt }: Options = {}) {
    const context = {
      api: { lowestLatencyMs: () => lowestMs },
      deps: { clock: { now: () => this.now }, random: () => random },
      deaths: { isDead: () => false },
    };
    const target = {
      context,
      spec: { mode },
      view: {},
      urgency: Urgency.of({ dueAt }),
    } as unknown as LockTarget;
    this.backoff = new JoinBackoff(target);
    this.see({});
  }

  get mark(): string | undefined {
    return this.backoff.chooseMark(this.#record)?.at(-1);
  }

  see(change: Partial<LockState>): this {
    this.#lock = { ...this.#lock, ...change };
    this.backoff.observe(this.#record);
    return this;
  }

  /** Returns the delay after each conflict. */
  conflicts(count: number, roundTripMs = 10): number[] {
    return Array.from({ length: count }, () => {
      this.backoff.onResponse(roundTripMs);
      this.backoff.onConflict('join');
      return this.backoff.delayMs;
    });
  }

  /** Whether the waiter writes if it finds this change after `afterMs`. */
  writes(afterMs: number, position: number, change: Partial<LockState> = {}): boolean {
    this.now += afterMs;
    return this.see(change).backoff.advance(position, false) === 0;
  }

  get #record(): LockRecord {
    const { holder, waiting, handovers, arrivals } = this.#lock;
    const entry = 'v=1 session=s uid=u ttl=15 mode=exclusive';
    const annotations: Record<string, string> = { 'leasehold-arrival-0': String(arrivals) };
    if (holder !== 'none')
      annotations[`${HOLDER_PREFIX}0b-1`] = holder === 'creator' ? entry : `${entry} fence=1`;
    for (let index = 1; index <= waiting; index += 1)
      annotations[`${QUEUE_PREFIX}0a-${index}`] = `${entry} seen=1`;
    const labels = { [ROLE_LABEL]: 'lock' };
    return parseRecord({
      metadata: { name: 'x', uid: 'u', resourceVersion: '2', labels, annotations },
      spec: { leaseTransitions: handovers },
    });
  }
}

function inCrowd(roundTripMs = 10, options?: Options): Newcomer {
  const waiter = new Newcomer(options).see({ waiting: 10 });
  waiter.conflicts(2, roundTripMs);
  return waiter;
}

describe('a newcomer', () => {
  it('tries one fixed mark first, and a random one after a quick conflict', () => {
    const waiter = new Newcomer();
    expect(waiter.mark).toBe('0');
    waiter.conflicts(1);
    expect(waiter.mark).toBe('7');
  });

  it('that reads never uses the first mark', () => {
    const waiter = new Newcomer({ mode: 'shared', random: 0 });
    expect(waiter.mark).toBe('1');
    waiter.conflicts(1);
    expect(waiter.mark).toBe('1');
  });

  it('retries at once five times among few, and once among many', () => {
    expect(new Newcomer().conflicts(6)).toEqual([0, 0, 0, 0, 0, 30]);
    expect(new Newcomer().see({ waiting: 9 }).conflicts(2)).toEqual([0, 30]);
  });

  it('that writes leaves gaps for the release of the creator, unless the lock is free', () => {
    expect(new Newcomer().see({ holder: 'creator' }).conflicts(3)).toEqual([10, 30, 0]);
    expect(new Newcomer({ mode: 'shared' }).see({ holder: 'creator' }).conflicts(1)).toEqual([0]);
    const waiter = new Newcomer().see({ holder: 'creator' });
    waiter.conflicts(1);
    expect(waiter.backoff.advance(0, true)).toBe(0);
  });

  it('backs off for a slow API server, but not for a distant one', () => {
    expect(new Newcomer().conflicts(1, 100)).toEqual([300]);
    expect(new Newcomer({ lowestMs: 90 }).conflicts(1, 100)).toEqual([0]);
  });

  it('reads the record instead of watching it if its CREATE was slow', () => {
    const { backoff } = new Newcomer();
    backoff.onCreateConflict(10);
    expect(backoff.shouldPoll).toBe(false);
    backoff.onCreateConflict(100);
    expect(backoff.shouldPoll).toBe(true);
  });

  it('backs off before its first try if the API server is overloaded and four waiters are ahead', () => {
    const waiter = new Newcomer();
    waiter.backoff.onCreateConflict(500);
    expect(waiter.writes(0, FAR_BACK)).toBe(true);
    waiter.backoff.onResponse(500);
    expect([waiter.writes(0, FAR_BACK - 1), waiter.writes(0, FAR_BACK)]).toEqual([true, false]);
  });

  it('sends the plain patch if requests take no time', () => {
    const waiter = new Newcomer();
    waiter.backoff.onCreateConflict(0);
    expect(waiter.mark).toBeUndefined();
  });
});

describe('a waiter in a crowd', () => {
  it('lengthens its delay with each conflict, up to two seconds', () => {
    expect(new Newcomer().conflicts(5, 200)).toEqual([600, 900, 1_350, 2_000, 2_000]);
  });

  it('never checks again at once', () => {
    expect(new Newcomer({ random: 0 }).conflicts(1, 200)).toEqual([150]);
  });

  it('waits up to ten seconds after two slow responses, and recovers gradually', () => {
    const waiter = new Newcomer();
    expect(waiter.conflicts(3, 2_500)).toEqual([2_000, 7_500, 10_000]);
    expect(waiter.conflicts(3)).toEqual([10_000, 8_000, 6_400]);
  });

  it('lengthens its delay in a crowd that lasts, but only after an overload', () => {
    const delays = [inCrowd(100), inCrowd(500)].map((waiter) => {
      waiter.now = 24_000;
      return waiter.conflicts(10).at(-1);
    });
    expect(delays).toEqual([2_000, 6_000]);
  });

  it('shortens a long delay before its deadline', () => {
    expect(inCrowd(2_500, { dueAt: 6_000 }).backoff.delayMs).toBe(3_000);
  });

  it('uses several marks only if the network has caused most of each response time, without overload', () => {
    const recovered = inCrowd(100);
    recovered.conflicts(1);
    const waiters = [inCrowd(), recovered, inCrowd(1_000, { lowestMs: 900 })];
    expect(waiters.map(({ mark }) => mark)).toEqual(['7', '0', '0']);
  });

  it('tries twice to enter before each join, if it has only one mark', () => {
    expect(inCrowd().backoff.mayEnter).toBe(false);
    const { backoff } = inCrowd(100);
    backoff.onConflict('enter');
    expect(backoff.mayEnter).toBe(true);
    backoff.onConflict('enter');
    expect(backoff.mayEnter).toBe(false);
  });

  it.each([
    { lock: 'fast', roundTripMs: 10, handovers: 21, writes: false },
    { lock: 'slow', roundTripMs: 10, handovers: 19, writes: true },
    { lock: 'fast but distant', roundTripMs: 300, handovers: 9, writes: false },
    { lock: 'slow and overloaded', roundTripMs: 1_000, handovers: 1, writes: false },
    { lock: 'stuck', roundTripMs: 1_000, handovers: 0, writes: true },
  ])(
    'with four waiters ahead joins a $lock lock: $writes',
    ({ roundTripMs, handovers, writes }) => {
      expect(inCrowd(roundTripMs).writes(10_000, FAR_BACK, { handovers })).toBe(writes);
    },
  );

  it('joins a long queue of a fast lock if few are ahead', () => {
    expect(inCrowd().writes(1_000, FAR_BACK - 1, { handovers: 50 })).toBe(true);
  });

  it('yields to an overdue grant only while others arrive', () => {
    const waiter = inCrowd().see({ holder: 'none' });
    expect(waiter.writes(500, 0, { arrivals: 1 })).toBe(true);
    expect(waiter.writes(500, 0, { arrivals: 2 })).toBe(false);
    expect(waiter.writes(500, 0)).toBe(true);
  });

  it('yields to the holder on an overloaded API server, unless the queue is short', () => {
    expect(inCrowd(1_000).writes(5_000, 0, { arrivals: 1 })).toBe(false);
    expect(inCrowd(1_000).writes(5_000, 0, { arrivals: 1, waiting: 3 })).toBe(true);
  });

  it('sends the plain patch after 20 s near the front, even if a grant is overdue', () => {
    const [near, far] = [inCrowd(), inCrowd()];
    expect(near.writes(20_000, 0, { holder: 'none', arrivals: 1 })).toBe(true);
    expect(far.writes(20_000, FAR_BACK)).toBe(true);
    expect([near.mark, far.mark]).toEqual([undefined, '7']);
  });

  it('sends the plain patch after 100 s on an overloaded API server', () => {
    const waiter = inCrowd(5_000);
    waiter.now = 99_999;
    expect(waiter.mark).toBe('0');
    waiter.now = 100_000;
    expect(waiter.mark).toBeUndefined();
  });
});
