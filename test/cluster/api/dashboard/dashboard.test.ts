import { chromium, type Page } from 'playwright-core';
import { expect, onTestFinished } from 'vitest';
import { rulesOfRole } from '../../../../harness/cluster/application.ts';
import { LONG_TTL } from '../../../../harness/util/durations.ts';
import { buildPage } from '../../../../scripts/page.ts';
import { serveDashboard } from '../../../../src/dashboard/server/serve-dashboard.ts';
import { connect } from '../../../../src/index.ts';
import { openCluster } from '../../../../src/cli-runtime/open-cluster.ts';
import { setInvocation } from '../../../../src/cli-runtime/output/command-line.ts';
import { installed, needs } from '../../../support/conditions.ts';
import { useDirectory } from '../../../support/directory.ts';
import { useFixture } from '../../../support/fixture.ts';

const CHROMIUM = '/usr/bin/chromium';
const { test } = needs(installed(CHROMIUM, 'chromium'));

const fixture = useFixture();
const folder = useDirectory();

/** Opens the page of a held lock as a user who has this role in only one namespace. */
async function openLockAs(role: string): Promise<Page> {
  const { namespace, cluster } = fixture();
  const holder = await connect({ kubeconfig: cluster.kubeconfigPath, namespace, ttl: LONG_TTL });
  onTestFinished(() => holder.close());
  await holder.lock('invoices').acquire();
  const rules = [...rulesOfRole('leasehold-viewer'), ...rulesOfRole(role)];
  const kubeconfig = await fixture().user(role, rules);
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
  await page.getByRole('link', { name: 'invoices' }).click();
  await page.getByText('More', { exact: true }).click();
  return page;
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
