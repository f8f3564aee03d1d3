import { beforeAll, describe, expect, test } from 'vitest';
import { microTime } from '../../../src/protocol/lease.ts';
import type { LockView, View } from '../../../src/inspect/views.ts';
import { useSharedFixture } from '../../support/fixture.ts';
import { Program } from '../../../harness/process/program.ts';
import { client, type Client } from '../../../harness/cluster/helpers.ts';

const fixture = useSharedFixture();
let holder: Client;
let waiter: Client;

const LOCK = 'nightly report / EU';
/** Long enough that no session or term expires on a busy machine. */
const LONG_SECONDS = 90;

beforeAll(async () => {
  const { cluster, namespace } = fixture();
  holder = await client(cluster, namespace, { identity: 'holding', ttl: LONG_SECONDS * 1_000 });
  waiter = await client(cluster, namespace, { identity: 'waiting', ttl: LONG_SECONDS * 1_000 });
  await holder.leasehold.lock(LOCK).acquire();
  const next = waiter.leasehold.lock(LOCK).acquire();
  next.catch(() => undefined);
  await waiter.event('waiting');
  const times = { leaseDuration: LONG_SECONDS * 1_000, renewDeadline: 60_000 };
  await holder.leasehold.election('controller', { identity: 'leader', ...times }).acquire();
  const renewTime = microTime(Date.now());
  const spec = { holderIdentity: 'somebody', leaseDurationSeconds: 40, renewTime };
  await fixture().create({ metadata: { name: 'heartbeat' }, spec });
  const labels = { 'leasehold.dev/role': 'lock' };
  const annotations = { 'holder.leasehold.dev/x-1': 'garbled' };
  await fixture().create({ metadata: { name: 'blocked', labels, annotations } });
  await fixture().create({ metadata: { name: 'half-written' } });
  return async () => {
    await holder.leasehold.close();
    await waiter.leasehold.close();
  };
});

function json<T>(...words: readonly string[]): Promise<T> {
  return fixture().json<T>(0, ...words);
}

describe('leasehold ls', () => {
  test('lists locks under their original names, as well as elections and sessions', async () => {
    const { code, output, errors } = await fixture().run('ls');
    expect({ code, errors }).toEqual({ code: 0, errors: '' });
    expect(output).toMatch(/^LOCK +HOLDER +STATE +HELD +WAITERS +LONGEST$/m);
    expect(output).toMatch(/^nightly report \/ EU +holding-[0-9a-f]{8} +held +\d\w* +1 +\d\w*$/m);
    expect(output).toMatch(/^blocked +\? +unreadable +- +0 +-$/m);
    expect(output).toMatch(/^controller +leader +led +\d\w* +0 +\d\w* ago$/m);
    expect(output).toMatch(/^holding-[0-9a-f]{8} +live +\d\w* +\d\w* +1 +0$/m);
    expect(output).toMatch(/^waiting-[0-9a-f]{8} +live +\d\w* +\d\w* +0 +1$/m);
    expect(output).not.toMatch(/heartbeat|half-written|\u001b/);
  });

  test(
    'filters by --kind and by label selector, and includes the Leases of other programs with --kind all',
    { tags: 'long' },
    async () => {
      const kinds = async (...words: string[]): Promise<string[]> =>
        (await json<{ items: View[] }>('ls', ...words)).items.map(
          ({ kind, lease }) => `${kind} ${lease}`,
        );
      expect(await kinds('--kind', 'election')).toEqual(['Election controller']);
      expect(await kinds('--kind', 'all')).toEqual(
        expect.arrayContaining(['Other half-written', 'Other heartbeat', 'Lock blocked']),
      );
      expect(await kinds('-l', 'leasehold.dev/role=lock')).toEqual([
        'Lock blocked',
        expect.stringMatching(/^Lock nightly-report-eu-[0-9a-f]{16}$/),
      ]);
      const { errors } = await fixture().run('ls', '-l', 'app=none');
      expect(errors).toMatch(/^leasehold: no lock, .* has the labels app=none\n$/);
    },
  );

  test(
    'lists all namespaces with -A, and prints a message if a namespace is empty',
    { tags: 'long' },
    async () => {
      const { cluster, namespace, environment } = fixture();
      const all = await Program.start(['ls', '-A'], environment).finished;
      expect(all.output).toMatch(new RegExp(`^${namespace} +controller +leader`, 'm'));
      const empty = await cluster.createNamespace();
      expect(await fixture().run('ls', '-n', empty)).toMatchObject({
        code: 0,
        output: '',
        errors: `leasehold: no lock, election or session in namespace ${empty}\n`,
      });
      await cluster.deleteNamespace(empty);
    },
  );
});

describe('leasehold describe', () => {
  test('shows the holder, session and queue of a lock, given either the lock name or the Lease name', async () => {
    const { output } = await fixture().run('describe', LOCK);
    expect(output).toMatch(/^Lock +nightly report \/ EU$/m);
    expect(output).toMatch(/^Holder +holding-[0-9a-f]{8}$/m);
    expect(output).toMatch(/^ {2}Held +for \d\w*, since 20\d\d-\d\d-\d\d \d\d:\d\d:\d\dZ$/m);
    expect(output).toMatch(/^ {2}Session +live: \d\w* of its ttl left, \d\w* old$/m);
    expect(output).toMatch(/^Queue +1 waiting, the longest for \d\w*/m);
    expect(output).toMatch(/^ {2}1 +waiting-[0-9a-f]{8} +\d\w* +live/m);
    const { lease } = await json<LockView>('describe', LOCK);
    expect(await json<LockView>('describe', lease)).toMatchObject({ kind: 'Lock', name: LOCK });
  });

  test('shows how to unblock a lock whose holder entry cannot be parsed', async () => {
    const { output, code } = await fixture().run('describe', 'blocked');
    expect(code).toBe(0);
    expect(output).toMatch(/^Holder +unreadable: annotation holder\.leasehold\.dev\/x-1$/m);
    expect(output).toContain(
      `leasehold release blocked --force --attempt x-1 -n ${fixture().namespace}`,
    );
  });

  test('shows the Events about the Lease', { tags: 'long' }, async () => {
    const { cluster, namespace } = fixture();
    await cluster.expect('POST', `/api/v1/namespaces/${namespace}/events`, {
      metadata: { name: 'controller.1' },
      involvedObject: { kind: 'Lease', name: 'controller', namespace },
      type: 'Normal',
      reason: 'LeaderElection',
      message: 'leader became leader',
      lastTimestamp: new Date().toISOString().replace(/\.\d+Z$/, 'Z'),
      source: { component: 'test' },
    });
    const { output } = await fixture().run('describe', 'controller');
    expect(output).toMatch(/LeaderElection: leader became leader/);
    expect(await json<{ events: unknown }>('describe', 'controller')).toMatchObject({
      events: [{ reason: 'LeaderElection', source: 'test', count: 1 }],
    });
  });

  test('suggests similar names if the name is not found', async () => {
    // Do not use the word "nightly" in the missing name. Other tests create Leases with that word, so the error would
    // also suggest the namespaces of those tests.
    expect(await fixture().run('describe', 'report / EU')).toEqual({
      code: 66,
      signal: null,
      output: '',
      errors: `leasehold: no lock, election or session report / EU in namespace ${fixture().namespace}; did you mean ${LOCK}?\n`,
    });
  });
});
