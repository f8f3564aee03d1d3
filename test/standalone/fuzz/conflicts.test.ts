import { expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import { World } from '../support/world/world.ts';
import { leadOnce } from '../../../harness/util/lead-once.ts';

const TIMES = { leaseDuration: '15s', renewDeadline: '10s', retryPeriod: '2s' } as const;
const PHASE_MS = 3_000;
/** Allows 50 requests per second during `PHASE_MS`. A client without backoff would send several times as many. */
const MAX_REQUESTS = 150;

type Scenario = (one: VirtualProcess, other: VirtualProcess) => Promise<() => Promise<unknown>>;

const scenarios: [string, Scenario][] = [
  [
    'resigns',
    async (one) => {
      const term = await one.election('election', TIMES).acquire();
      return () => term.resign();
    },
  ],
  ['campaigns', (one) => Promise.resolve(() => leadOnce(one.election('election', TIMES)))],
  [
    'releases a lock',
    async (one) => {
      const held = await one.lock('lock').acquire();
      return () => held.release();
    },
  ],
  [
    'joins a queue',
    async (one, other) => {
      await other.lock('lock').acquire();
      // Use another lock once, so that the session exists before the faults start.
      await one.lock('early').run(() => undefined);
      return () => one.lock('lock').run(() => undefined);
    },
  ],
  [
    'joins a queue with an unconditional patch',
    async (one, other) => {
      await other.lock('lock').acquire();
      await one.lock('early').run(() => undefined);
      return () => one.lock('lock', { mode: 'exclusive', contenders: 'few' }).run(() => undefined);
    },
  ],
];

it.each(scenarios)(
  'given write conflicts and failing reads, a process backs off while it %s',
  async (_, prepare) => {
    const { world, time, a, b } = new World();
    const go = await time.settled(prepare(a, b));
    let sent = 0;
    // Every write conflicts and every read fails. Requests for sessions are not affected.
    const heal = world.inject(({ process, verb, name }) => {
      if (process !== 'a' || verb === 'watch') return undefined;
      sent += 1;
      if (name.includes('-')) return undefined;
      if (verb === 'get') return { kind: 'fail', status: 503, done: false };
      return { kind: 'refuse', status: 409, reason: 'Conflict' };
    });
    const over = go();
    await time.advance(PHASE_MS);
    expect(sent).toBeGreaterThan(1);
    expect(sent).toBeLessThan(MAX_REQUESTS);
    heal();
    void b.close();
    await time.settled(over);
    await time.settled(a.close());
  },
);
