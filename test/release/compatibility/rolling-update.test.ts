import { expect, it } from 'vitest';
import { VERSIONS, type Version } from './builds.ts';
import { COUNTER } from './contention.ts';
import { Party, SHORT_TTL_SECONDS, contend, type Application } from './party.ts';

it.concurrent.for(VERSIONS)(
  'a rolling update and a rollback are safe despite crashes, on the %s API server',
  async (server) => {
    await using party = await Party.begin(server);
    const start = async (version: Version, name: string): Promise<Application> => {
      const application = await party.join(version, `${name}-${version}`, SHORT_TTL_SECONDS);
      await application.asks('runJob', 'second-hand');
      return application;
    };

    let [a, b, c] = await Promise.all([
      start('released', 'a'),
      start('released', 'b'),
      start('released', 'c'),
    ]);
    await contend(a, b, c);

    // A holder crashes while the others are waiting for its lock.
    await a.asks('lock', 'stock');
    const others = contend(b, c);
    await a.kill();
    a = await start('current', 'a');
    await Promise.all([others, contend(a)]);

    // A waiter crashes in the queue of a lock that a process of the other version holds.
    await a.asks('lock', 'till');
    const waiting = b.asks('lock', 'till').catch(() => undefined);
    await b.asks('waits', 'till');
    const behind = c.asks('lock', 'till');
    await c.asks('waits', 'till');
    await b.kill();
    await waiting;
    await a.asks('release', 'till');
    await behind;
    await c.asks('release', 'till');
    b = await start('current', 'b');

    // The last old process shuts down gracefully.
    await Promise.all([contend(a, b), c.asks('close')]);
    c = await start('current', 'c');
    await contend(a, b, c);

    // Roll back to the released version, with a crash at an arbitrary moment.
    const cut = a.asks('contend').catch(() => undefined);
    const rest = contend(b, c);
    await a.kill();
    await cut;
    a = await start('released', 'a');
    await Promise.all([rest, contend(a)]);

    const sold = await a.asks('count', COUNTER);
    await Promise.all([a, b, c].map((one) => one.asks('close')));
    expect((await party.expectSound()).tally.handoffs).toBeGreaterThan(0);
    await party.expectCountedOnce(sold);
  },
);
