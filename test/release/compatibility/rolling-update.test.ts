import { expect, it } from 'vitest';
import { VERSIONS, type Version } from './builds.ts';
import { COUNTER } from './contention.ts';
import { MixedCluster, SHORT_TTL_SECONDS, contend, type Application } from './mixed-cluster.ts';

it.concurrent.for(VERSIONS)(
  'a rolling update and a rollback are safe despite crashes, on the %s API server',
  async (server) => {
    await using cluster = await MixedCluster.begin(server);
    const start = async (version: Version, name: string): Promise<Application> => {
      const application = await cluster.join(version, `${name}-${version}`, SHORT_TTL_SECONDS);
      await application.call('runJob', 'second-hand');
      return application;
    };

    let [a, b, c] = await Promise.all([
      start('released', 'a'),
      start('released', 'b'),
      start('released', 'c'),
    ]);
    await contend(a, b, c);

    // A holder crashes while the other processes are waiting for its lock.
    await a.call('lock', 'stock');
    const others = contend(b, c);
    await a.kill();
    a = await start('current', 'a');
    await Promise.all([others, contend(a)]);

    // A waiter crashes while it is in the queue. The holder of that lock runs the other version.
    await a.call('lock', 'till');
    const waiting = b.call('lock', 'till').catch(() => undefined);
    await b.call('waits', 'till');
    const behind = c.call('lock', 'till');
    await c.call('waits', 'till');
    await b.kill();
    await waiting;
    await a.call('release', 'till');
    await behind;
    await c.call('release', 'till');
    b = await start('current', 'b');

    // The last process of the released version shuts down gracefully.
    await Promise.all([contend(a, b), c.call('close')]);
    c = await start('current', 'c');
    await contend(a, b, c);

    // Roll back to the released version, with a crash at an arbitrary moment.
    const cut = a.call('contend').catch(() => undefined);
    const rest = contend(b, c);
    await a.kill();
    await cut;
    a = await start('released', 'a');
    await Promise.all([rest, contend(a)]);

    const sold = await a.call('count', COUNTER);
    await Promise.all([a, b, c].map((one) => one.call('close')));
    expect((await cluster.expectNoViolations()).tally.handoffs).toBeGreaterThan(0);
    await cluster.expectCountedOnce(sold);
  },
);
