/** Tests failures of the network, the sidecar and the program. The fakes cannot simulate these. */
import { beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../harness/process/program.ts';
import { onlyIf } from '../support/conditions.ts';
import { startReal } from './backend.ts';
import { Cluster, SHORT_TTL, untilWaitedFor, type Sidecar } from './cluster.ts';
import { APIS, fenceOf, unique } from '../../harness/clients/driver.ts';

/** Long enough not to time out on a busy machine. */
const wait = 200_000;
const h = 'h';

let cluster: Cluster;
let sidecar: Sidecar;

beforeAll(async () => {
  cluster = await Cluster.start();
  sidecar = await cluster.startSidecar();
  return () => cluster[Symbol.asyncDispose]();
});

describe.concurrent.each(APIS.map((api) => [api.title, api] as const))('%s client', (_, api) => {
  const start = (url = sidecar.url) => startReal(api, cluster, url);

  it('renews a lock beyond its first hold, although a renewal is lost', async () => {
    await using backend = await start();
    const { driver, proxy } = backend;
    const [name, hold] = [unique('renewed'), 12_000];
    proxy.loseFirstResponses('PUT');
    await driver.ok('acquire', { h, name, wait, hold });
    // The expected timeout shows that the rival does not get the lock when the first hold period ends.
    const rival = cluster.node.lock(name).acquire({ timeout: hold + 2_000 });
    await expect(rival).rejects.toMatchObject({ code: 'TIMEOUT' });
    expect(await driver.ok('valid', { h })).toMatchObject({ valid: 'true' });
    await driver.ok('release', { h });
  });

  it('acquires with one id and releases, although responses are lost', async () => {
    await using backend = await start();
    const { driver, proxy } = backend;
    const lock = cluster.node.lock(unique('lossy/ü'));
    const first = await lock.acquire();
    proxy.loseFirstResponses('POST', 'DELETE');
    const acquiring = driver.ok('acquire', { h, name: lock.name, wait, hold: 3_600_000 });
    await untilWaitedFor(lock);
    await first.release();
    const fence = fenceOf(await acquiring);
    expect(proxy.claimsOf(lock.name)).toHaveLength(1);
    await driver.ok('release', { h });
    expect((await lock.acquire()).fence).toBeGreaterThan(fence);
  });

  it('acquires a free lock with try, and runs a tick, although the response is lost', async () => {
    await using backend = await start();
    const { driver, proxy } = backend;
    proxy.loseFirstResponses('POST');
    const response = await driver.ok('try', { h, name: unique('try'), hold: wait });
    expect(response).toMatchObject({ acquired: 'true' });

    proxy.loseFirstResponses('POST');
    const job = { h: 'job', name: unique('job'), every: 3_600_000, atMost: wait };
    const result = driver.ok('job', job);
    await Promise.race([driver.ok('started', { h: job.h }), result]);
    void driver.call('finish', { h: job.h });
    expect(await result).toMatchObject({ ran: 'true' });
  });

  it('does not trust a grant whose response arrives after the hold has ended', async () => {
    await using backend = await start();
    const { driver, proxy } = backend;
    const lock = cluster.node.lock(unique('late'));
    const rivalHolds = Promise.withResolvers<undefined>();
    proxy.faultFor = ({ method }) => (method === 'POST' ? rivalHolds.promise : undefined);
    const acquiring = driver.call('acquire', { h, name: lock.name, wait, hold: 1_000 });
    await eventually('the grant', () => proxy.requests.some(({ status }) => status === 200));
    const rival = await lock.acquire();
    const sent = proxy.requests.length;
    rivalHolds.resolve(undefined);
    // The client may fail, return an invalid hold, or queue again.
    const hasQueuedAgain = (): boolean =>
      proxy.requests.slice(sent).some(({ method }) => method === 'POST');
    let outcome: string | undefined;
    void acquiring.then((response) => ({ outcome } = response), String);
    await eventually('a reaction to the late response', () => outcome ?? hasQueuedAgain());
    if (outcome === 'ok') expect(await driver.ok('valid', { h })).toMatchObject({ valid: 'false' });
    else expect(['lost', undefined]).toContain(outcome);
    await rival.release();
  });

  onlyIf(api.canCancel).test(
    'releases a grant that it never saw because the caller cancelled',
    async () => {
      await using backend = await start();
      const { driver, proxy } = backend;
      const lock = cluster.node.lock(unique('unseen'));
      const never = new Promise(() => undefined);
      proxy.faultFor = ({ method }) => (method === 'POST' ? never : undefined);
      const acquiring = driver.call('acquire', { h, name: lock.name, wait, hold: 3_600_000 });
      await eventually('the grant', () => proxy.requests.some(({ status }) => status === 200));
      await driver.ok('cancel', { h });
      expect(await acquiring).toMatchObject({ outcome: 'cancelled' });
      await lock.acquire({ timeout: wait });
    },
  );

  it('marks a hold invalid before the sidecar has confirmed its release', async () => {
    await using backend = await start();
    const { driver, proxy } = backend;
    const lock = cluster.node.lock(unique('releasing'));
    await driver.ok('acquire', { h, name: lock.name, wait, hold: wait });
    const checked = Promise.withResolvers<undefined>();
    proxy.faultFor = ({ method }) => (method === 'DELETE' ? checked.promise : undefined);
    const releasing = driver.ok('release', { h });
    await lock.acquire();
    expect(await driver.ok('valid', { h })).toMatchObject({ valid: 'false' });
    checked.resolve(undefined);
    await releasing;
  });

  it('reports a hold as invalid after a pause in which a rival got the lock', async () => {
    await using backend = await start();
    const { driver } = backend;
    const lock = cluster.node.lock(unique('paused'));
    await driver.ok('acquire', { h, name: lock.name, wait, hold: 5_000 });
    driver.program.child.kill('SIGSTOP');
    await lock.acquire();
    // With the sidecar unreachable, the client can detect the loss only by its own clock.
    await backend.setUnavailable(true);
    const validity = driver.ok('valid', { h });
    driver.program.child.kill('SIGCONT');
    expect(await validity).toMatchObject({ valid: 'false' });
    await driver.ok('lost', { h });
    expect(await driver.call('release', { h })).toMatchObject({ outcome: 'lost' });
  });

  it('loses its locks when the sidecar restarts, and resumes its waits', async () => {
    const own = await cluster.startSidecar();
    await using backend = await start(own.url);
    const { driver, proxy } = backend;
    await driver.ok('acquire', { h, name: unique('restart'), wait, hold: wait });
    // A reader shares the lock with whatever the first sidecar has left in the queue.
    const lock = cluster.node.readWriteLock(unique('awaited'));
    const writer = await lock.write.acquire();
    const acquiring = driver.ok('acquire', {
      h: 'next',
      name: lock.name,
      wait,
      hold: wait,
      mode: 'read',
    });
    await untilWaitedFor(lock.write);
    await own.program.end('SIGKILL');
    // Switch to another sidecar. Like a restarted one, it knows none of the ids.
    proxy.target = sidecar.url;

    await driver.ok('lost', { h });
    expect(await driver.call('release', { h })).toMatchObject({ outcome: 'lost' });
    await writer.release();
    expect(fenceOf(await acquiring)).toBeGreaterThan(writer.fence);
  });
});

it.concurrent.for(['SIGSTOP', 'SIGKILL'] as const)(
  'after %s of the sidecar, all clients signal the loss of locks and leadership before a rival gets them',
  async (signal) => {
    const own = await cluster.startSidecar(SHORT_TTL);
    await using stack = new AsyncDisposableStack();
    const holders = APIS.map(async (api) => {
      const { driver } = stack.use(await startReal(api, cluster, own.url));
      const [lock, election] = [unique('lock'), unique('election')];
      await driver.ok('acquire', { h: lock, name: lock, wait });
      void driver.call('lead', { h: election, name: election });
      await driver.ok('started', { h: election });
      const lost = new Set<string>();
      for (const name of [lock, election]) {
        void driver.ok('lost', { h: name }).then(() => lost.add(name), String);
      }
      return async () => {
        const stop = new AbortController();
        const lead = (): void => {
          expect(lost, api.title).toContain(election);
          stop.abort();
        };
        await Promise.all([
          cluster.node.lock(lock).run(() => expect(lost, api.title).toContain(lock)),
          cluster.node.election(election).run(lead, { signal: stop.signal }),
        ]);
        expect(await driver.call('release', { h: lock })).toMatchObject({ outcome: 'lost' });
      };
    });
    const takeovers = await Promise.all(holders);
    own.program.child.kill(signal);
    await Promise.all(takeovers.map((takeOver) => takeOver()));
  },
);
