import { rm, writeFile } from 'node:fs/promises';
import { chromium, type Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { applicationRules, rulesOfRole } from '../../../../harness/cluster/application.ts';
import { Guarded } from '../../../../harness/cluster/guarded.ts';
import { kubeconfigOf } from '../../../../harness/cluster/kubeconfig.ts';
import type { PolicyRule } from '../../../../harness/cluster/objects.ts';
import { manifestsOf } from '../../../../harness/docs/manifests.ts';
import { find } from '../../../../harness/helm/manifests.ts';
import { Program, eventually } from '../../../../harness/process/program.ts';
import { LONG_TTL } from '../../../../harness/util/durations.ts';
import { buildPage } from '../../../../scripts/page.ts';
import { serveDashboard } from '../../../../src/dashboard/server/serve-dashboard.ts';
import { connect } from '../../../../src/index.ts';
import { openCluster } from '../../../../src/cli-runtime/open-cluster.ts';
import { setInvocation } from '../../../../src/cli-runtime/output/command-line.ts';
import { lockingPod } from '../../../../src/protocol/pod-lock/locking-pod.ts';
import { reportEnd } from '../../../integration/support/kubelet.ts';
import {
  OPERATOR_RULES,
  operatorEnvironment,
  startSyncedOperator,
} from '../../../integration/support/synced-operator.ts';
import { installed, needs } from '../../../support/conditions.ts';
import { useDirectory } from '../../../support/directory.ts';
import { useFixture } from '../../../support/fixture.ts';
import { withMountsOf } from '../../../support/mounts.ts';

const CHROMIUM = '/usr/bin/chromium';
const { test } = needs(installed(CHROMIUM, 'chromium'));

const fixture = useFixture();
const folder = useDirectory();

/** Opens the dashboard as a user who has permissions in only one namespace. */
async function openDashboard(kubeconfig: string, namespace = fixture().namespace): Promise<Page> {
  await buildPage(folder('page'));
  // The dashboard gets no namespace, so it first tries to list all.
  const dashboard = await serveDashboard(await openCluster({ kubeconfig, namespace }), {
    folder: folder('page'),
  });
  const browser = await chromium.launch({ executablePath: CHROMIUM, args: ['--no-sandbox'] });
  onTestFinished(async () => {
    await browser.close();
    await dashboard[Symbol.asyncDispose]();
    setInvocation({ connection: {} });
  });
  const page = await browser.newPage();
  page.setDefaultTimeout(0);
  await page.goto(dashboard.address);
  await page.locator('header').getByText(`namespace ${namespace}`).waitFor();
  return page;
}

async function openHeldLock(kubeconfig: string): Promise<Page> {
  const { namespace, cluster } = fixture();
  const holder = await connect({ kubeconfig: cluster.kubeconfigPath, namespace, ttl: LONG_TTL });
  onTestFinished(() => holder.close());
  await holder.lock('invoices').acquire();
  const page = await openDashboard(kubeconfig);
  await page.getByRole('link', { name: 'invoices' }).click();
  await page.getByText('More', { exact: true }).click();
  return page;
}

function rulesWith(role: string): PolicyRule[] {
  return [...rulesOfRole('leasehold-viewer'), ...rulesOfRole(role)];
}

async function openLockAs(role: string): Promise<Page> {
  return openHeldLock(await fixture().user(role, rulesWith(role)));
}

/** Starts the operator, and lets the Pod `migrate` hold the lock `database` while the Pod `backup` waits for it. */
async function queuePods(): Promise<void> {
  const { cluster, namespace } = fixture();
  const rules = [...OPERATOR_RULES, podRule('get', 'patch')];
  const environment = await operatorEnvironment(fixture(), rules, '--pod-locks');
  const flags = ['-n', namespace, '--election-namespace', namespace, '--port', '0'];
  const operator = Program.start(['operator', '--pod-locks', ...flags], environment);
  onTestFinished(async () => {
    await operator.end();
  });
  const create = (name: string) =>
    cluster.expect('POST', podsPath(), {
      metadata: { name, labels: { 'leasehold.dev/lock': 'database' } },
      spec: {
        serviceAccountName: 'operator',
        schedulingGates: [{ name: 'leasehold.dev/lock' }],
        containers: [{ name: 'main', image: 'x' }],
      },
    });
  await create('migrate');
  await operator.printed(/"event":"pod-ungated".*\/migrate"/);
  // Without a kubelet, a Pod on a node stays Terminating after its deletion.
  await cluster.expect('POST', `${podsPath()}/migrate/binding`, {
    metadata: { name: 'migrate' },
    target: { kind: 'Node', name: 'test-node' },
  });
  await create('backup');
  await eventually('a queued Pod', async () => (await fixture().waiters('database')) === 1);
}

function podsPath(): string {
  return `/api/v1/namespaces/${fixture().namespace}/pods`;
}

function podRule(...verbs: string[]): PolicyRule {
  return { apiGroups: [''], resources: ['pods'], verbs };
}

test('a viewer of one namespace sees its locks, and disabled buttons that name the missing role', async () => {
  const page = await openLockAs('leasehold-viewer');
  for (const name of ['Request release', 'Take by force']) {
    const choice = page.locator('.choice', { hasText: name });
    expect(await choice.getByRole('button').isDisabled()).toBe(true);
    expect(await choice.innerText()).toContain(
      'needs the role leasehold-repair: you are not permitted to update',
    );
  }
});

test('the role leasehold-repair in one namespace is enough to take a lock by force', async () => {
  const page = await openLockAs('leasehold-repair');
  await page.getByRole('button', { name: 'Take by force' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(/^The holder is alive/).waitFor();
  await dialog.getByRole('button', { name: 'Take by force' }).click();
  await dialog.getByText('Done', { exact: true }).waitFor();
  await page.getByText('This lock is not in use').waitFor();
});

test('a user who may only watch Leases sees a Pod lock, and what each missing permission hides', async () => {
  await queuePods();
  const leases = {
    apiGroups: ['coordination.k8s.io'],
    resources: ['leases'],
    verbs: ['list', 'watch'],
  };
  const page = await openDashboard(await fixture().user('watcher', [leases]));
  await page
    .getByRole('row', { name: /Pod migrate/ })
    .getByRole('link')
    .click();
  await page.locator('.waiters').getByText('Pod backup').waitFor();
  await page.getByText('you need the verbs list and watch on pods').waitFor();
  await page.getByText('Reading Events needs the role leasehold-viewer.').waitFor();
  await page.getByText('Actions', { exact: true }).click();
  const choice = page.locator('.choice', { hasText: 'Delete the Pod' });
  expect(await choice.getByRole('button').isDisabled()).toBe(true);
  expect(await choice.innerText()).toContain('needs the role edit');
  await page.goto(new URL('/#/lock/default/database', page.url()).href);
  await page.getByText(`This dashboard shows only namespace ${fixture().namespace}`).waitFor();
});

test('"Delete the Pod" lets the operator grant the lock to the next Pod, but only once the holder is gone', async () => {
  const { cluster, namespace } = fixture();
  await queuePods();
  const rules = [...rulesOfRole('leasehold-viewer'), podRule('list', 'watch', 'delete')];
  const page = await openDashboard(await fixture().user('editor', rules));
  await page.getByRole('searchbox').fill('[pod/backup/main] still waiting');
  await page.getByRole('link', { name: 'database' }).click();
  await page.getByText('Actions', { exact: true }).click();
  await page.getByRole('button', { name: 'Delete the Pod' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText('Two processes cannot hold the lock at once.').waitFor();
  await dialog.getByRole('button', { name: 'Delete the Pod' }).click();
  await dialog.getByText('Pod migrate is terminating, and still holds lock database.').waitFor();
  await page.getByText('Terminating', { exact: true }).waitFor();
  const next = async () => lockingPod(await cluster.expect('GET', `${podsPath()}/backup`));
  expect(await next()).toMatchObject({ isGated: true });

  // The kubelet reports that the container has exited, and then removes the Pod.
  await reportEnd(cluster, namespace, 'migrate');
  await cluster.expect('PATCH', `${podsPath()}/migrate/status`, { status: { phase: 'Failed' } });
  await cluster.expect('DELETE', `${podsPath()}/migrate?gracePeriodSeconds=0`);
  await dialog.getByText('Pod backup holds lock database now.').waitFor();
  await expect.poll(next).toMatchObject({ isGated: false });
  await dialog.getByRole('button', { name: 'Close' }).click();
  await page.locator('.spans li').getByText('its Pod was deleted from this dashboard').waitFor();
});

for (const ending of ['releases the lock', 'is killed']) {
  test(`"Delete the Pod" shows the handover to a waiting program, if the holder then ${ending}`, async () => {
    const { cluster, namespace } = fixture();
    const { program: operator } = await startSyncedOperator(
      namespace,
      await operatorEnvironment(fixture()),
    );
    onTestFinished(async () => {
      await operator.end();
    });
    const { kubeconfig, uid } = await fixture().pod('billing', 'app', applicationRules());
    const holder = await withMountsOf(uid, () => connect({ kubeconfig, namespace, ttl: LONG_TTL }));
    onTestFinished(() => holder.close());
    const held = await holder.lock('invoices').acquire();
    const waiter = await connect({
      kubeconfig: cluster.kubeconfigPath,
      namespace,
      identity: 'next',
      ttl: LONG_TTL,
    });
    onTestFinished(() => waiter.close());
    const waiting = waiter.lock('invoices').acquire();
    const rules = [...rulesOfRole('leasehold-viewer'), podRule('get', 'delete')];
    const page = await openDashboard(await fixture().user('editor', rules));
    await page.getByRole('table').getByRole('link', { name: 'invoices' }).click();
    await page.getByRole('heading', { name: 'Queue of 1' }).waitFor();
    await page.getByText('More', { exact: true }).click();
    await page.getByRole('button', { name: 'Delete the Pod' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.getByRole('button', { name: 'Delete the Pod' }).click();
    await dialog.getByText('billing is terminating, and still holds lock invoices.').waitFor();
    expect([held.valid, await fixture().waiters('invoices')]).toEqual([true, 1]);

    if (ending === 'is killed') {
      // The kubelet reports the end. Only the operator can then free the lock before the TTL.
      await reportEnd(cluster, namespace, 'billing');
      await cluster.expect('PATCH', `${podsPath()}/billing/status`, {
        status: { phase: 'Failed' },
      });
    } else await holder.close();
    await dialog.getByText('next holds lock invoices now.').waitFor();
    expect((await waiting).fence).toBeGreaterThan(held.fence);
    await dialog.getByRole('button', { name: 'Close' }).click();
    await page.locator('.spans li').getByText('its Pod was deleted from this dashboard').waitFor();
  });
}

test('under the guard, "End the reservation" names the missing role, and with that role hands the lock over', async () => {
  const guarded = await Guarded.open();
  onTestFinished(() => guarded[Symbol.asyncDispose]());
  const { cluster, namespace } = guarded;
  const flags = ['--owner', 'alice', '--reason', 'demo "q"', '-n', namespace];
  const reserved = await Program.start(['reserve', 'staging', ...flags], {
    KUBECONFIG: cluster.kubeconfigPath,
  }).finished;
  expect(reserved).toMatchObject({ code: 0 });
  const waiter = await connect({
    kubeconfig: (await guarded.pod('next')).kubeconfig,
    namespace,
    ttl: LONG_TTL,
  });
  onTestFinished(() => waiter.close());
  const waiting = waiter.lock('staging').acquire();
  const user = { kind: 'User', name: 'on-call' } as const;
  await cluster.grant(namespace, user, rulesWith('leasehold-repair'));
  const page = await openDashboard(await guarded.kubeconfigOf(user.name), namespace);
  await page.getByText('alice ("demo "q"")').waitFor();
  await page.getByRole('table').getByRole('link', { name: 'staging' }).click();
  await page.getByRole('heading', { name: 'Queue of 1' }).waitFor();
  const dialog = page.getByRole('dialog');
  const endReservation = async (): Promise<string> => {
    await page.locator('.actions summary').click();
    await page.getByRole('button', { name: 'End the reservation' }).click();
    await dialog.getByRole('button', { name: 'End the reservation' }).click();
    const result = await dialog.locator('div[role=status]').innerText();
    await dialog.getByRole('button', { name: 'Close' }).click();
    return result;
  };
  const role = 'leasehold-guard-reserve';
  expect(await endReservation()).toMatch(new RegExp(`^Not done.*${role}`, 's'));
  expect((await waiter.lock('staging').status()).waiting).toBe(1);

  const { rules = [] } = find(manifestsOf('deploy/guard/rbac.yaml'), 'ClusterRole', role);
  await cluster.grant(namespace, user, rules);
  expect(await endReservation()).toMatch(/^Done\s+The reservation of alice has ended.$/);
  expect((await waiting).valid).toBe(true);
  await page
    .locator('.spans li', { hasText: 'released' })
    .getByText('alice', { exact: true })
    .waitFor();
});

test('an expired login disables the buttons, is not called a missing role, and ends with a new login', async () => {
  const { cluster } = fixture();
  /** Stores a token for the credential plugin. It is bound to a Pod, so that the test can end its validity. */
  const logIn = async (pod: string): Promise<void> => {
    const { token } = await fixture().pod(
      pod,
      'anna',
      pod === 'first' ? rulesWith('leasehold-repair') : [],
    );
    await writeFile(folder('login'), JSON.stringify({ status: { token } }));
  };
  await logIn('first');
  const kubeconfig = kubeconfigOf(
    { server: cluster.url, 'certificate-authority-data': btoa(cluster.ca) },
    {
      exec: {
        command: 'sh',
        args: ['-c', 'cat "$0" 2>/dev/null', folder('login')],
        interactiveMode: 'Never',
      },
    },
  );
  const page = await openHeldLock(await fixture().file(kubeconfig));
  const take = page.getByRole('button', { name: 'Take by force' });
  const dialog = page.getByRole('dialog');
  await take.click();
  await dialog.getByText(/^The holder is alive/).waitFor();

  await rm(folder('login'));
  await cluster.expect('DELETE', `${podsPath()}/first?gracePeriodSeconds=0`);
  // The dashboard notices when it reopens its watch, which it does every few seconds.
  await page.getByText('Log in again', { exact: true }).waitFor();
  expect(await dialog.getByRole('button', { name: 'Take by force' }).isDisabled()).toBe(true);
  await page.reload();
  const events = page.locator('section', { hasText: 'Kubernetes Events' });
  expect(await events.innerText()).toMatch(/Cannot list Events: .*log in again/);
  expect(await page.locator('main').textContent()).not.toContain('needs the role');

  await logIn('second');
  await page.getByText('Live', { exact: true }).waitFor();
  await page.getByText('Cannot list Events').waitFor({ state: 'detached' });
  await page.getByText('More', { exact: true }).click();
  await take.click();
  await dialog.getByRole('button', { name: 'Take by force' }).click();
  await dialog.getByText('Done', { exact: true }).waitFor();
  expect(await fixture().lease('invoices')).toBeUndefined();
});
