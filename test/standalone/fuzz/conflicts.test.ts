import { expect, it } from 'vitest';
import type { VirtualProcess } from '../sim/world/process.ts';
import { World } from '../virtual/world/world.ts';

const TIMES = { leaseDuration: '15s', renewDeadline: '10s', retryPeriod: '2s' } as const;
const PHASE_MS = 3_000;
/** At 50 a second; without a pause there are several times as many. */
const MOST_REQUESTS = 150;

type Want = (one: VirtualProcess, other: VirtualProcess) => Promise<() => Promise<unknown>>;

const wants: [string, Want][] = [
  [
    'resigns',
    async (one) => {
      const term = await one.election('election', TIMES).acquire();
      return () => term.resign();
    },
  ],
  ['stands', (one) => Promise.resolve(() => one.election('election', TIMES).run(() => undefined))],
  [
    'releases',
    async (one) => {
      const held = await one.lock('lock').acquire();
      return () => held.release();
    },
  ],
  [
    'joins',
    async (one, other) => {
      await other.lock('lock').acquire();
      // It has a session.
      await one.lock('early').run(() => undefined);
      return () => one.lock('lock').run(() => undefined);
    },
  ],
];

it.each(wants)(
  'a conflict that cannot be looked into is not met again without a pause by who %s',
  async (_, prepare) => {
    const { world, time, a, b } = new World();
    const go = await time.settled(prepare(a, b));
    let sent = 0;
    // Each write meets a conflict, and nobody can find out with whom. Sessions are left alone.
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
    expect(sent).toBeLessThan(MOST_REQUESTS);
    heal();
    void b.close();
    await time.settled(over);
    await time.settled(a.close());
  },
);
