import { expect, test } from 'vitest';
import { readPage } from '../../../harness/docs/tables.ts';
import { chart } from '../../../harness/helm/helm.ts';
import { useTools } from './fixture.ts';
import { ChartCluster } from './installed.ts';

useTools();

/** The arguments of the README's `helm install`, with the local chart. */
function readmeArguments(): string[] {
  const page = readPage('README.md').replaceAll('\\\n', '');
  const [, command = ''] = /^\$ helm install (.*)/m.exec(page) ?? [];
  return command
    .replace(/oci:\S+/, chart)
    .replaceAll("'", '')
    .split(/ +/);
}

test('the notes warn only about an upgrade that turns Pod locks off, and their rollback undoes it', async () => {
  await using site = await ChartCluster.open();
  await site.cluster.createNamespace('billing');
  const on = readmeArguments();
  const off = [...on, '--set', 'operator.podLocks=false'];

  for (const verb of ['install', 'upgrade']) {
    const notes = await site.helm(verb, ...on);
    expect(notes).toContain('Pod locks are on');
    expect(notes).toContain('operator.limitWrites is on');
    expect(notes).not.toContain('WARNING');
  }

  const notes = await site.helm('upgrade', ...off);
  expect(notes).toContain('WARNING: This upgrade turns Pod locks off');
  expect(await site.helm('upgrade', ...off, '--dry-run=server')).not.toContain('WARNING');

  const [, rollback = ''] = /helm (rollback .*)/.exec(notes) ?? [];
  await site.helm(...rollback.split(' '));
  expect(await site.kubectl('get', 'deployments', '-A', '-o', 'yaml')).toContain('--pod-locks');
});

test('the notes of a bare install report the unpublished image, and their values fix that', async () => {
  await using site = await ChartCluster.open();
  const notes = await site.helm('install', 'leasehold', chart);
  expect(notes).toMatch(/NOT PUBLISHED.*limitWrites is on.*Pod locks are on.*Job locks are on/s);

  const [flags = ''] = /--reuse-values .*/.exec(notes) ?? [];
  const image = flags.replace('<registry>', 'registry.example.com').split(' ');
  const fixed = await site.helm('upgrade', 'leasehold', chart, ...image);
  expect(fixed).toContain('Image: registry.example.com/leasehold:');
  expect(fixed).not.toContain('NOT PUBLISHED');
});

test("the notes report that the operator's writes are not limited, and their value limits them", async () => {
  await using site = await ChartCluster.open();
  const notes = await site.helm(
    'install',
    'leasehold',
    chart,
    '--set=operator.podLockPolicies.enabled=false',
  );
  expect(notes).toMatch(/limitWrites is off.*any Lease.*any field of a watched Pod/s);

  const [, value = ''] = /To limit it .*, set (.*)\./.exec(notes) ?? [];
  const fixed = await site.helm('upgrade', 'leasehold', chart, '--reuse-values', '--set', value);
  expect(fixed).toContain('operator.limitWrites is on');
  const policies = await site.kubectl('get', 'validatingadmissionpolicies', '-o', 'name');
  expect(policies).toMatch(/leasehold-operator\.default\n/);
  expect(policies).toMatch(/leasehold-operator-leases\.default\n/);
});
