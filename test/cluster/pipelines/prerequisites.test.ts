import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { codeBlockWith } from '../../../harness/docs/code-blocks.ts';
import { useFixture } from '../../support/fixture.ts';
import { packInto } from './package.ts';
import { GUIDE, createRunner, reservationCommand } from './runner.ts';

const fixture = useFixture();

test("the guide's directory runs exec on a machine without Node", async () => {
  const runner = await createRunner(fixture(), {});
  await packInto(runner, '.');
  await runner.write('build.sh', codeBlockWith(GUIDE, 'mkdir -p leasehold/bin'));
  await runner.run('sh -e build.sh');
  const copy = join(runner.directory, 'elsewhere');
  await rename(join(runner.directory, 'leasehold'), copy);
  const line = `env PATH='${copy}/bin' leasehold exec web -- /bin/echo deployed`;
  expect(await runner.run(line)).toBe('deployed\n');
});

test('the Role for Leases permits a reservation, and describe also needs list', async () => {
  const runner = await createRunner(fixture(), {});
  const list = { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['list'] };
  const role = { KUBECONFIG: await fixture().user('role', applicationRules()) };
  const withList = { KUBECONFIG: await fixture().user('list', [...applicationRules(), list]) };
  const line = (verb: string): string =>
    `${reservationCommand(`kubectl leasehold ${verb}`).replace('kubectl ', '')} -n ${fixture().namespace}`;

  await runner.run(line('reserve'), role);
  expect(await runner.start(line('describe'), role).finished).toMatchObject({ code: 77 });
  expect(await runner.run(line('describe'), withList)).toContain('alice');
  await runner.run(line('unreserve'), role);
  expect(await fixture().lease('staging')).toBeUndefined();
});
