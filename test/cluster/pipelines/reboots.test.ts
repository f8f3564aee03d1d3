import { describe, expect, onTestFinished, test } from 'vitest';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { eventually, type Program } from '../../../harness/process/program.ts';
import { useFixture } from '../../support/fixture.ts';
import { RESERVATIONS, createRunner, type Runner } from './runner.ts';

const fixture = useFixture();
const SHUTDOWN = codeBlockWith(RESERVATIONS, 'kubectl drain');
const BOOT = codeBlockWith(RESERVATIONS, 'kubectl uncordon "${NODE:?}"');
/** The PATH has only the test's tools, so that the guide's script cannot reboot the machine that runs the test. */
const FAKE_REBOOT = 'PATH=$HOME/bin; reboot() { echo down; kill -KILL $$; }';

async function writeScripts(runner: Runner, shutdown = SHUTDOWN): Promise<void> {
  await runner.write('shutdown.sh', `${FAKE_REBOOT}\n${shutdown}`);
  await runner.write('boot.sh', `${FAKE_REBOOT}\n${BOOT}`);
}

test('six nodes reboot at most three at a time', async () => {
  const runner = await createRunner(fixture(), { kubectl: '/bin/true' });
  await writeScripts(runner);
  const pending = new Map<string, Program>();
  for (const node of ['a', 'b', 'c', 'd', 'e', 'f'])
    pending.set(node, runner.start(`env NODE=${node} sh shutdown.sh`));
  const down = (): string[] =>
    [...pending].filter(([, { output }]) => output.includes('down')).map(([node]) => node);

  await eventually('three nodes are down', () => down().length >= 3);
  // The nodes stay down for over two TTLs, after which the permits of ordinary holders would have passed on.
  const late = runner.start('leasehold exec reboot --permits 3 --timeout 40s -- true');
  expect(await late.finished).toMatchObject({ code: 76 });

  while (pending.size > 0) {
    const expected = Math.min(3, pending.size);
    await eventually('the next node is down', () => down().length >= expected);
    await expect.poll(() => fixture().waiters('reboot')).toBe(pending.size - expected);
    expect(down()).toHaveLength(expected);
    const [node = ''] = down();
    expect(await pending.get(node)?.finished).toMatchObject({ signal: 'SIGKILL' });
    pending.delete(node);
    await runner.run(`env NODE=${node} sh boot.sh`);
  }
  expect(await fixture().lease('reboot')).toBeUndefined();
});

describe('with the real kubectl', () => {
  const OWNER = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'web' };

  /** Creates a node with one running Pod, which has an emptyDir. */
  async function createNode({ hasController = true, shutdown = SHUTDOWN }) {
    const { cluster, namespace } = fixture();
    const runner = await createRunner(fixture(), { kubectl: await findKubectl() });
    await writeScripts(runner, shutdown);
    const node = `node-of-${namespace}`;
    await cluster.expect('POST', '/api/v1/nodes', { metadata: { name: node } });
    onTestFinished(async () => {
      await cluster.expect('DELETE', `/api/v1/nodes/${node}`);
    });
    await runner.run('kubectl create serviceaccount web');
    const pods = `/api/v1/namespaces/${namespace}/pods`;
    const pod = await cluster.expect<object>('POST', pods, {
      metadata: {
        name: 'web',
        labels: { app: 'web' },
        ownerReferences: hasController ? [{ ...OWNER, controller: true }] : [],
      },
      spec: {
        nodeName: node,
        serviceAccountName: 'web',
        // No kubelet confirms the deletion.
        terminationGracePeriodSeconds: 0,
        containers: [{ name: 'web', image: 'none' }],
        volumes: [{ name: 'tmp', emptyDir: {} }],
      },
    });
    await cluster.expect('PUT', `${pods}/web/status`, { ...pod, status: { phase: 'Running' } });
    const state = async () => {
      const { spec } = await cluster.expect<{ spec: { unschedulable?: true } }>(
        'GET',
        `/api/v1/nodes/${node}`,
      );
      return {
        isCordoned: spec.unschedulable ?? false,
        hasPermit: (await fixture().lease('reboot')) !== undefined,
        hasPod: (await cluster.request('GET', `${pods}/web`)).status === 200,
      };
    };
    const run = (script: string) => runner.start(`sh ${script}`, { NODE: node }).finished;
    return { runner, run, state };
  }

  test('a node evicts a Pod with an emptyDir, reboots, and returns its permit', async () => {
    const { run, state } = await createNode({});
    expect((await run('shutdown.sh')).output).toMatch(/^down$/m);
    expect(await state()).toEqual({ isCordoned: true, hasPermit: true, hasPod: false });
    expect(await run('boot.sh')).toMatchObject({ code: 0 });
    expect(await state()).toEqual({ isCordoned: false, hasPermit: false, hasPod: false });
  });

  test('a node with a Pod without a controller returns to service, and returns its permit', async () => {
    const { run, state } = await createNode({ hasController: false });
    const { code, errors } = await run('shutdown.sh');
    expect(errors).toContain('no controller');
    expect(code).toBe(1);
    expect(await state()).toEqual({ isCordoned: false, hasPermit: false, hasPod: true });
  });

  test('a node that a PodDisruptionBudget blocks gives up after the timeout', async () => {
    const shutdown = SHUTDOWN.replace('--timeout 15m', '--timeout 1s');
    const { runner, run, state } = await createNode({ shutdown });
    await runner.run('kubectl create pdb web --selector app=web --min-available 1');
    // No controller runs here. Until a budget has a status, the API server makes kubectl retry for 100 s.
    const status = JSON.stringify({ status: { observedGeneration: 1, desiredHealthy: 1 } });
    await runner.run(`kubectl patch pdb web --subresource status --type merge -p '${status}'`);
    const { code, errors } = await run('shutdown.sh');
    expect(errors).toMatch(/global timeout reached|context deadline/);
    expect(code).toBe(1);
    expect(await state()).toEqual({ isCordoned: false, hasPermit: false, hasPod: true });
  });
});
