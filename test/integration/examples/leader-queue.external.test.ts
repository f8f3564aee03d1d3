import { Queue } from 'bullmq';
import { Redis } from 'ioredis';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Order } from '../../../examples/leader-queue/consumer.ts';
import { Stage } from '../../../examples/stage/stage.ts';
import type { Worker } from '../../../examples/stage/worker.ts';
import { FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import { leasePath } from '../../../harness/cluster/helpers.ts';
import { startRedis } from '../../../harness/databases/redis.ts';
import { eventually } from '../../../harness/process/program.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { connect } from '../../../src/index.ts';
import { delayAfterTerm } from '../../../src/protocol/last-term.ts';
import { needs, REDIS } from '../../support/conditions.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();

/** More than the concurrency of one worker, so that a second consumer would get some. */
const BATCH = 8;

const urlOf = ({ port }: { port: number }) => `redis://127.0.0.1:${port}`;

async function setUp(file: string) {
  const stage = await Stage.start();
  onTestFinished(() => stage[Symbol.asyncDispose]());
  const server = stage.use(await startRedis());
  const redis = new Redis(urlOf(server), { maxRetriesPerRequest: null });
  redis.on('error', () => undefined); // Redis may not listen yet
  stage.use({ [Symbol.asyncDispose]: () => redis.quit().then(() => undefined) });
  await redis.ping();
  const queue = new Queue<Order>('orders', { connection: redis });
  const environment = await fixture().programEnvironment();
  const leasehold = stage.use(await connect({ kubeconfig: environment.KUBECONFIG, ttl: LONG_TTL }));
  const replicas: Worker[] = [];

  return {
    server,
    redis,
    queue,

    async start(name: string, variables = {}): Promise<Worker> {
      const replica = await stage.worker(name, {
        program: new URL(`../../../examples/leader-queue/${file}`, import.meta.url),
        environment: {
          ...environment,
          TTL: LONG_TTL,
          REDIS_URL: urlOf(server),
          ...variables,
        },
        logsErrors: true,
      });
      replicas.push(replica);
      await replica.printed(/^campaigns$/);
      return replica;
    },

    /** Starts a job that runs until the test releases its lock. */
    async blockJob(number: string, attempts = 1) {
      const held = await leasehold.lock(`customer-${number}`).acquire();
      await queue.add('ship', { number, customer: number }, { jobId: number, attempts });
      const taken = new RegExp(`^takes order ${number}$`);
      const replica = await eventually('a running job', () =>
        replicas.find((one) => one.count(taken) > 0),
      );
      return { held, replica };
    },

    /** Returns the replicas that take part in a new batch of jobs. */
    async consumers(attempts = 1): Promise<string[]> {
      const batch = crypto.randomUUID();
      const numbers = Array.from({ length: BATCH }, (_, index) => `${batch}-${index}`);
      const jobs = await queue.addBulk(
        numbers.map((number) => ({
          name: 'ship',
          data: { number, customer: number },
          opts: { attempts },
        })),
      );
      for (const job of jobs) await expect.poll(() => job.getState()).toBe('completed');
      return replicas.filter((one) => one.count(new RegExp(batch)) > 0).map(({ name }) => name);
    },
  };
}

/** Overwrites the leader, which loses its term at its next renewal. Unlike an outage, this needs no short TTL. */
async function setHolder(holderIdentity: string): Promise<void> {
  const { cluster, namespace } = fixture();
  const contentType = 'application/merge-patch+json';
  await cluster.expect(
    'PATCH',
    leasePath(namespace, 'orders'),
    { spec: { holderIdentity } },
    { contentType },
  );
}

needs(REDIS).describe('the recipe leader-queue', () => {
  describe.each(['main.ts', 'nest.ts'])('%s', (file) => {
    test('one replica consumes after a lost term, SIGTERM during a job, and in a second term; no job fails', async () => {
      const site = await setUp(file);
      const a = await site.start('a');
      await a.printed(/^consumes$/);
      const b = await site.start('b');
      expect(await site.consumers()).toEqual(['a']);

      const waiting = await site.blockJob('waiting');
      await setHolder('somebody');
      await a.printed(/^drains$/);
      const takenAsLeader = a.count(/^takes order/);
      // Otherwise either replica could win the next term.
      a.signal('SIGSTOP');
      await setHolder('');
      await b.printed(/^consumes$/);
      a.signal('SIGCONT');
      expect(await site.consumers()).toContain('b');
      await a.printed(/^has stopped$/);
      await waiting.held.release();
      await b.printed(/^has shipped order waiting$/);
      // BullMQ's close() does not discard the answer to a fetch that is in flight.
      expect(a.count(/^takes order/) - takenAsLeader).toBeLessThanOrEqual(1);
      expect(await site.consumers()).toEqual(['b']);

      const drained = await site.blockJob('drained');
      b.signal('SIGTERM');
      await b.printed(/^drains$/);
      expect((await fixture().mustLease('orders')).spec?.holderIdentity).toMatch(/^b_/);
      await drained.held.release();
      await b.printed(/^has shipped order drained$/);
      await b.finished;
      expect(delayAfterTerm(await fixture().mustLease('orders'))).toBe(0);
      expect(await site.consumers()).toEqual(['a']);
      expect(await site.queue.getJobCounts()).toMatchObject({
        completed: 4 * BATCH + 2,
        failed: 0,
      });
    });

    test('a replica whose start fails lets the other consume', async () => {
      const site = await setUp(file);
      const proxy = await FaultProxy.start([site.server.port]);
      onTestFinished(() => proxy.close());
      proxy.cut();
      const a = await site.start('a', { REDIS_URL: urlOf(proxy) });
      await a.printed(/^Redis: /);
      if (file === 'main.ts') await expect(a.finished).rejects.toThrow('exit code 1');
      const b = await site.start('b');
      expect(await site.consumers()).toEqual(['b']);
      if (file === 'main.ts') return;
      proxy.heal();
      b.signal('SIGTERM');
      await b.finished;
      expect(await site.consumers()).toEqual(['a']);
    });

    test('after kill -9 the other replica consumes, and repeats the interrupted job', async () => {
      const site = await setUp(file);
      // On a busy machine, this TTL can also expire by itself. So either replica may lead, and jobs may be retried.
      const variables = { TTL: '5s', STALLED_INTERVAL_MS: '500' };
      const attempts = 100;
      await Promise.all(['a', 'b'].map((name) => site.start(name, variables)));
      const { held, replica } = await site.blockJob('interrupted', attempts);
      replica.signal('SIGKILL');
      await replica.finished;
      // BullMQ's own lock of the job would expire only after 30 s.
      await site.redis.del(site.queue.toKey('interrupted:lock'));
      await held.release();
      expect(await site.consumers(attempts)).toEqual([replica.name === 'a' ? 'b' : 'a']);
      await expect.poll(() => site.queue.getJobState('interrupted')).toBe('completed');
    });
  });
});
