import { describe, expect, test } from 'vitest';
import { connect } from '../../../../src/index.ts';
import { useFixture } from '../../../support/fixture.ts';
import { Program, eventually, type Finished } from '../../../../harness/process/program.ts';
import {
  applicationRules,
  electionRules,
  rulesOfRole,
} from '../../../../harness/cluster/application.ts';
import { LONG_TERM, LONG_TTL } from '../../../../harness/util/durations.ts';
import { client } from '../../../../harness/cluster/helpers.ts';

const fixture = useFixture();

function run(kubeconfig: string, ...args: readonly string[]): Promise<Finished> {
  return Program.start([...args, '-n', fixture().namespace, '--kubeconfig', kubeconfig], {})
    .finished;
}

function result(finished: Finished): unknown {
  expect(finished.code).toBe(0);
  return JSON.parse(finished.output);
}

/**
 * Parses the output of `leasehold doctor`. Returns the groups of commands, such as `ls`, for which the user has all
 * required permissions.
 */
function permitted({ output }: Finished): (string | undefined)[] {
  const { findings } = JSON.parse(output) as {
    findings: { check: string; level: string; data?: { use?: string } }[];
  };
  return findings
    .filter(({ check, level }) => check === 'permission' && level === 'good')
    .map(({ data }) => data?.use);
}

describe('the documented permissions are sufficient', () => {
  test('for locks and elections, as listed in the README', async () => {
    const { namespace } = fixture();
    const kubeconfig = await fixture().user('application', applicationRules());
    const [a, b] = await Promise.all([
      connect({ kubeconfig, namespace, identity: 'a', ttl: LONG_TTL }),
      connect({ kubeconfig, namespace, identity: 'b', ttl: LONG_TTL }),
    ]);
    const held = await a.lock('x').acquire();
    expect(await b.lock('x').tryAcquire()).toBeUndefined();
    await expect(b.lock('x').acquire({ timeout: '1s' })).rejects.toMatchObject({ code: 'TIMEOUT' });
    const waiting = b.lock('x').acquire();
    await held.release();
    await (await waiting).release();
    const term = await a.election('e', LONG_TERM).acquire();
    const campaign = b.election('e').acquire();
    for await (const leader of b.election('e').observe()) {
      expect(leader?.identity).toBe(term.identity);
      break;
    }
    await term.transfer('b');
    expect((await campaign).valid).toBe(true);
    await Promise.all([a.close(), b.close()]);
    const args = ['exec', 'x', '-n', namespace, '--kubeconfig', kubeconfig, '--', 'true'];
    expect(await Program.start(args, {}).finished).toMatchObject({ code: 0, errors: '' });
  });

  test('for read-only commands, with the ClusterRole leasehold-viewer', async () => {
    const { namespace } = fixture();
    const kubeconfig = await fixture().user('viewer', rulesOfRole('leasehold-viewer'));
    const holder = await fixture().pod('holder', 'application', applicationRules());
    const leasehold = await connect({ kubeconfig: holder.kubeconfig, namespace, ttl: LONG_TTL });
    const held = await leasehold.lock('seen').acquire();
    expect(result(await run(kubeconfig, 'ls', '-o', 'json'))).toMatchObject({ kind: 'List' });
    const described = await run(kubeconfig, 'describe', 'seen', '-o', 'json');
    expect(result(described)).toMatchObject({ nodes: { holder: 'test-node' }, events: [] });
    const args = ['watch', 'seen', '-n', namespace, '--kubeconfig', kubeconfig];
    const watching = Program.start(args, {});
    await eventually('a watch', () => watching.errors.includes('watching'));
    const doctor = await run(kubeconfig, 'doctor', '-o', 'json');
    expect(permitted(doctor)).toEqual(['ls', 'describe, watch']);
    // A viewer is not meant to acquire locks. `leasehold doctor` must therefore not warn that the viewer lacks the
    // permissions for locks.
    expect(doctor.output).not.toMatch(/"level": "(bad|warning)",\s+"message": "[^"]*not permitted/);
    await held.release();
    await watching.printed(/ released +seen /);
    expect(await watching.end('SIGINT')).toMatchObject({ signal: 'SIGINT' });
    await leasehold.close();
  });

  test('for repair commands, with the ClusterRole leasehold-repair', async () => {
    const { cluster, namespace } = fixture();
    const kubeconfig = await fixture().user('repair', rulesOfRole('leasehold-repair'));
    const { leasehold } = await client(cluster, namespace, { identity: 'mended' });
    const [taken] = [
      await leasehold.lock('taken').acquire(),
      await leasehold.lock('freed').acquire(),
    ];
    const confirmed = ['--yes', '-o', 'json'];
    const released = await run(kubeconfig, 'release', 'taken', '--force', ...confirmed);
    expect(result(released)).toMatchObject({
      result: 'released',
      holderAsked: true,
      eventWritten: true,
    });
    await taken.release();
    const session = (await fixture().lease('freed'))?.spec?.holderIdentity ?? '';
    const revoked = await run(kubeconfig, 'revoke', session, '--now', ...confirmed);
    expect(result(revoked)).toMatchObject({
      result: 'revoked',
      settled: [{ lock: 'freed', deleted: true }],
      eventWritten: true,
    });
    const sizes = ['resize', 'sized', '--stated', '2', ...confirmed, '--permits'];
    for (const [permits, done] of [
      ['3', { created: true }],
      ['1', { created: false, deleted: false }],
      ['2', { deleted: true }],
    ] as const) {
      const resized = { result: 'resized', eventWritten: true, ...done };
      expect(result(await run(kubeconfig, ...sizes, permits))).toMatchObject(resized);
    }
    const job = leasehold.job('yearly', { cron: '0 0 1 1 *', atMost: '1m' });
    const running = job.run(() => undefined);
    await job.resume();
    for (const [command, done] of [
      ['pause', 'paused'],
      ['trigger', 'began'],
      ['resume', 'resumed'],
    ] as const) {
      const changed = result(await run(kubeconfig, command, 'yearly', ...confirmed));
      expect(changed).toMatchObject({ job: 'yearly', result: done, eventWritten: true });
    }
    const term = await leasehold.election('led', LONG_TERM).acquire();
    const resigned = run(kubeconfig, 'resign', 'led', ...confirmed);
    term.signal.addEventListener('abort', () => void term.resign(), { once: true });
    expect(result(await resigned)).toMatchObject({
      result: 'resigned',
      eventWritten: true,
    });
    await leasehold.close();
    await running;
    // doctor reports that this user cannot acquire locks, but confirms the other permissions.
    const doctor = await run(kubeconfig, 'doctor', '-o', 'json');
    expect(permitted(doctor)).toEqual(['ls', 'release, revoke, resign']);
    expect(doctor.output).toContain('"check": "latency"');
    expect(doctor.output).toContain('"check": "sessions"');
  });
});

describe('the error about a missing permission', () => {
  test('names the user, and the option with which the Role of an election works', async () => {
    const { namespace } = fixture();
    const kubeconfig = await fixture().user('jane', electionRules());
    await expect(connect({ kubeconfig, namespace })).rejects.toThrow(
      /to user jane, .*checkPermissions: false/,
    );
    await using leasehold = await connect({ kubeconfig, namespace, checkPermissions: false });
    // This comes first, because a client retries a denial once the same verb has succeeded.
    await expect(leasehold.election('other').acquire()).rejects.toMatchObject({
      code: 'FORBIDDEN',
    });
    expect((await leasehold.election('controller', LONG_TERM).acquire()).valid).toBe(true);
    for (const call of [
      () => leasehold.election('controller').status(),
      () => leasehold.election('controller').candidates(),
    ])
      await expect(call()).rejects.toMatchObject({ code: 'FORBIDDEN' });
    // A command has no such option.
    const args = ['exec', 'x', '-n', namespace, '--kubeconfig', kubeconfig, '--', 'true'];
    const { errors } = await Program.start(args, {}).finished;
    expect(errors).toContain('to user jane');
    expect(errors).not.toContain('checkPermissions');
  });

  test.each([
    ['default', '; set serviceAccountName in the Pod, or bind'],
    ['worker', '; bind'],
  ])('names the ServiceAccount %s', async (account, advice) => {
    const { namespace } = fixture();
    const { kubeconfig } = await fixture().pod('forgotten', account);
    await expect(connect({ kubeconfig, namespace })).rejects.toThrow(
      `${advice} a Role in that namespace to ServiceAccount ${namespace}:${account},`,
    );
    const fixed = await fixture().pod('fixed', 'worker', applicationRules());
    await (await connect({ kubeconfig: fixed.kubeconfig, namespace })).close();
  });
});
