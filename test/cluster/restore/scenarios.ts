import { equal, ok } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { findEtcdutl, findKubectl } from '../../../harness/cluster/binaries.ts';
import { client, leasePath, readLease, until } from '../../../harness/cluster/helpers.ts';
import { startCluster, type Cluster } from '../../../harness/cluster/server.ts';
import { startPostgres } from '../../../harness/databases/postgres.ts';
import type { Held, Leasehold } from '../../../src/index.ts';
import { FencedDatabase } from './fenced-database.ts';
import { runbookCommand } from './runbook.ts';

const DEFAULT_TTL_MS = 15_000;
/** Sessions with this TTL outlast a restore on a busy machine. */
const SURVIVING_TTL_MS = 90_000;
/** Sessions with this TTL are not renewed during a scenario. */
const UNRENEWED_TTL_MS = 900_000;
/** More writes than an API server makes when it starts, so that a restored etcd does not catch up. */
const WRITES = 300;
const WAIT = { timeout: '3m' } as const;

interface Context {
  readonly cluster: Cluster;
  readonly namespace: string;
  readonly database: FencedDatabase;
  readonly snapshot: string;
  readonly connect: (ttl?: number) => Promise<Leasehold>;
}

const SCENARIOS: Readonly<Record<string, (context: Context) => Promise<void>>> = {
  'a restore without the wait and without --bump-revision': (context) =>
    withoutWait(context, false),
  'a restore without the wait, with --bump-revision': (context) => withoutWait(context, true),
  'a restore by the runbook': byRunbook,
  'a move to a new cluster': move,
};

/** Carries out the steps of docs/operations/restore.md, and checks what happens without them. Throws if the page is wrong. */
export async function runRestore(): Promise<void> {
  await findEtcdutl();
  await using postgres = await startPostgres();
  await using cluster = await startCluster();
  for (const [title, scenario] of Object.entries(SCENARIOS)) {
    console.log(title);
    await using stack = new AsyncDisposableStack();
    const namespace = await cluster.createNamespace();
    await scenario({
      cluster,
      namespace,
      database: stack.use(await FencedDatabase.create(postgres.port)),
      snapshot: join(cluster.directory, 'snapshot.db'),
      connect: async (ttl = SURVIVING_TTL_MS) =>
        stack.use((await client(cluster, namespace, { ttl })).leasehold),
    });
    console.log('  passed');
  }
}

async function withoutWait(context: Context, isBumped: boolean): Promise<void> {
  const { cluster, namespace, database, snapshot, connect } = context;
  const [first, second] = [await connect(), await connect()];
  const revoked = await connect(UNRENEWED_TTL_MS);
  // The worst case: the snapshot has the holder's session, so its renewals keep succeeding.
  await first.lock('earlier').acquire(WAIT);
  await revoked.lock('revoked').acquire(WAIT);
  await cluster.etcd.saveSnapshot(snapshot);

  await advance(first);
  const old = await first.lock('prices').acquire(WAIT);
  equal(await database.write(old), 'accepted');
  const session = (await readLease(cluster, namespace, 'revoked'))?.spec?.holderIdentity ?? '';
  await cluster.expect('PATCH', leasePath(namespace, session), { spec: { holderIdentity: '' } });
  await (await second.lock('revoked').acquire(WAIT)).release();

  await restore(context, isBumped, 0);
  const restoredAt = performance.now();
  const next = await second.lock('prices').acquire(WAIT);
  console.log(`  both processes hold the lock: ${String(old.valid)}`);
  equal(await database.write(next), isBumped ? 'accepted' : 'stale');
  equal(await database.write(old), isBumped ? 'stale' : 'accepted');
  await expectLoss('the old holder', old, restoredAt);

  const revived = await revoked.lock('later').acquire(WAIT);
  ok(await second.lock('later').tryAcquire(), 'a revived session still counts as dead');
  await expectLoss('the holder with the revived session', revived, performance.now());
  await revoked.close();
  await (await connect()).lock('after-restart').acquire(WAIT);
  equal(await second.lock('after-restart').tryAcquire(), undefined);

  if (isBumped) return;
  await Promise.all([first.close(), second.close()]);
  await database.resetTokens();
  equal(await database.write(await (await connect()).lock('prices').acquire(WAIT)), 'accepted');
}

async function byRunbook(context: Context): Promise<void> {
  const { cluster, database, snapshot, connect } = context;
  const [first, second] = [await connect(DEFAULT_TTL_MS), await connect(DEFAULT_TTL_MS)];
  const runJob = async (name: string): Promise<string | undefined> => {
    const job = second.job(name, { every: '1s', atMost: '1m' });
    const result = await until(
      () => job.tryRun(({ fence }) => database.write({ name, fence })),
      (run) => run !== undefined,
    );
    return result?.value;
  };
  const jobs = ['before-annotation', 'after-annotation'];
  for (const name of jobs) equal(await runJob(name), 'accepted');
  const released = await first.lock('released').acquire(WAIT);
  await first.counter('tickets').add(1);
  await cluster.etcd.saveSnapshot(snapshot);

  await released.release();
  await advance(first);
  for (const name of [...jobs, ...jobs]) equal(await runJob(name), 'accepted');
  const old = await first.lock('prices').acquire(WAIT);
  equal(await database.write(old), 'accepted');

  await restore(context, true, DEFAULT_TTL_MS);
  equal(old.valid, false);
  equal(await database.write(await second.lock('prices').acquire(WAIT)), 'accepted');
  equal(await database.write(old), 'stale');

  equal(await runJob('before-annotation'), 'stale');
  const PATH = [dirname(await findKubectl()), process.env.PATH].join(delimiter);
  const env = { PATH, HOME: cluster.directory, KUBECONFIG: cluster.kubeconfigPath };
  await promisify(execFile)('sh', ['-c', runbookCommand('kubectl annotate')], { env });
  for (const name of jobs) equal(await runJob(name), 'accepted');

  equal(await database.write(await second.lock('released').acquire(WAIT)), 'accepted');
  equal(await second.counter('tickets').get(), 1);
  await second.counter('tickets').add(WRITES);
  equal(await first.counter('tickets').add(1), WRITES + 2);
}

async function move({ database, connect }: Context): Promise<void> {
  await using target = await startCluster();
  const namespace = await target.createNamespace();
  const source = await connect();
  await advance(source);
  const old = await source.lock('prices').acquire(WAIT);
  equal(await database.write(old), 'accepted');
  {
    // Without the first step, both clusters grant the lock, and a reset does not last.
    await using early = (await client(target, namespace)).leasehold;
    const held = await early.lock('prices').acquire(WAIT);
    ok(old.valid);
    equal(await database.write(held), 'stale');
    await database.resetTokens();
    equal(await database.write(old), 'accepted');
    equal(await database.write(held), 'stale');
  }

  await source.close();
  await using moved = (await client(target, namespace)).leasehold;
  await moved.counter('tickets').add(await (await connect()).counter('tickets').get());
  await database.resetTokens();
  equal(await database.write(await moved.lock('prices').acquire(WAIT)), 'accepted');
  equal(await moved.counter('tickets').add(1), WRITES + 1);
}

async function restore(
  { cluster, snapshot }: Context,
  isBumped: boolean,
  waitMs: number,
): Promise<void> {
  const [server] = cluster.apiServers;
  await server.end();
  await sleep(waitMs);
  const command = runbookCommand('etcdutl snapshot restore');
  const flags = isBumped ? command.slice(command.indexOf('--')).split(' ') : [];
  await cluster.etcd.restoreSnapshot(snapshot, flags);
  await server.start();
}

/** Raises the revision of etcd and the counter `tickets` by `WRITES`. */
async function advance(leasehold: Leasehold): Promise<void> {
  for (let count = 0; count < WRITES; count += 1) await leasehold.counter('tickets').add(1);
}

async function expectLoss(who: string, held: Held, since: number): Promise<void> {
  await sleep(SURVIVING_TTL_MS, undefined, { signal: held.signal }).catch(() => undefined);
  ok(!held.valid, `${who} still relies on its lock after a TTL`);
  const seconds = ((performance.now() - since) / 1_000).toFixed(1);
  console.log(`  ${who} lost its lock within ${seconds} s: ${String(held.signal.reason)}`);
}
