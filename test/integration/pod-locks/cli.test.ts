import { expect, test } from 'vitest';
import { Program, eventually } from '../../../harness/process/program.ts';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import type { LockView } from '../../../src/inspect/views.ts';
import { useFixture } from '../../support/fixture.ts';
import { OPERATOR_RULES, operatorEnvironment } from '../support/synced-operator.ts';

const fixture = useFixture();

function pods(): string {
  return `/api/v1/namespaces/${fixture().namespace}/pods`;
}

/** Starts an operator, and creates Pods for a semaphore of one permit. Resolves when the first Pod holds it. */
async function start(...names: readonly string[]): Promise<Program> {
  const { namespace, cluster } = fixture();
  const rules = [
    ...OPERATOR_RULES,
    { apiGroups: [''], resources: ['pods'], verbs: ['get', 'patch'] },
  ];
  const environment = await operatorEnvironment(fixture(), rules, '--pod-locks');
  const words = ['-n', namespace, '--election-namespace', namespace, '--port', '0'];
  const operator = Program.start(['operator', '--pod-locks', ...words], environment);
  for (const name of names) {
    const labels = { 'leasehold.dev/lock': 'backups' };
    await cluster.expect('POST', pods(), {
      metadata: { name, labels, annotations: { 'leasehold.dev/permits': '1' } },
      spec: {
        serviceAccountName: 'operator',
        schedulingGates: [{ name: 'leasehold.dev/lock' }],
        containers: [{ name: 'main', image: 'x' }],
      },
    });
  }
  await tokenOf(names[0] ?? '');
  const queued = names.length - 1;
  await eventually('the queue', async () => (await fixture().waiters('backups')) === queued);
  return operator;
}

/** Waits until the Pod is ungated, and returns its fencing token. */
function tokenOf(name: string): Promise<string> {
  return eventually(
    `the ungating of ${name}`,
    async () => lockingPod(await fixture().cluster.expect('GET', `${pods()}/${name}`))?.fence,
  );
}

function unwrapped(text: string): string {
  return text.replaceAll(/\s+/g, ' ');
}

test('release and revoke say that a Pod keeps running, and resize admits waiting Pods', async () => {
  const { run, namespace } = fixture();
  const operator = await start('a', 'b', 'c', 'd');
  const deletion = (name: string): string => `kubectl delete pod ${name} -n ${namespace}`;

  const asked = await run('release', 'backups', '--ask', '--yes');
  expect(asked.code).not.toBe(0);
  expect(asked.errors).toContain('Pod a cannot be asked');
  expect(asked.errors).toContain(deletion('a'));

  const forced = await run('release', 'backups', '--force', '--yes');
  expect(forced).toMatchObject({ code: 0, errors: '' });
  expect(unwrapped(forced.output)).toContain('Pod a will keep running');
  expect(unwrapped(forced.output)).toContain(deletion('a'));

  const fencingToken = await tokenOf('b');
  const { holders } = await fixture().json<LockView>(0, 'describe', 'backups');
  expect(holders).toMatchObject([{ podLock: { name: 'b' }, fencingToken }]);
  const revoked = await run('revoke', holders[0]?.session ?? '', '--yes');
  expect(revoked).toMatchObject({ code: 0, errors: '' });
  expect(unwrapped(revoked.output)).toContain('Pod b will keep running');
  expect(unwrapped(revoked.output)).toContain(deletion('b'));

  await tokenOf('c');
  const resized = await run('resize', 'backups', '--permits', '2', '--yes');
  expect(resized).toMatchObject({ code: 0, errors: '' });
  await tokenOf('d');
  await operator.end();
});

test('doctor reports a holder that has ended while no operator runs', async () => {
  const { cluster } = fixture();
  await (await start('a', 'b')).end();
  await cluster.expect('PATCH', `${pods()}/a/status`, { status: { phase: 'Failed' } });
  const { findings } = await fixture().json<{ findings: { check: string }[] }>(
    1,
    'doctor',
    '--ttl',
    '3600s',
  );
  expect(findings.filter(({ check }) => check === 'pod-locks')).toMatchObject([
    { level: 'bad', data: { kind: 'not-processed', lock: 'backups' } },
  ]);
});

test("describe accepts kubectl's names of a Lease and a Pod", async () => {
  const { run } = fixture();
  const operator = await start('a', 'b');
  expect(unwrapped((await run('describe', 'lease.coordination.k8s.io/backups')).output)).toContain(
    'Holder Pod a',
  );
  expect(unwrapped((await run('describe', 'pod/b')).output)).toMatch(
    /^Pod b .* Waits for lock backups, as number 1 in the queue Lock backups .* Holder Pod a/,
  );
  expect((await run('describe', 'a')).errors).toContain('did you mean pod/a?');
  await operator.end();
});
