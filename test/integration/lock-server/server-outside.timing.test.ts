import { expect, test } from 'vitest';
import { applicationRules } from '../../../harness/cluster/application.ts';
import { freePort } from '../../../harness/process/ports.ts';
import { useFixture } from '../../support/fixture.ts';
import { eventually } from '../../../harness/process/program.ts';

const fixture = useFixture();

test('a lock server outside the cluster that cannot reach its peers in Pods exits without taking partitions', async () => {
  const { kubeconfig } = await fixture().pod('orders-1', 'orders', applicationRules());
  const address = ['--advertise', `127.0.0.1:${await freePort()}`];
  // Give the server in the Pod a short TTL, to keep the test fast. The server outside the cluster keeps trying to
  // connect for the length of that TTL before it gives up.
  const inPod = fixture().serve('orders', '--ttl', '5s', ...address, '--kubeconfig', kubeconfig);
  await eventually('the server', async () => {
    const { output } = await fixture().run('ls');
    return /^orders +serving +1 +16 of 16$/m.test(output);
  });
  const outside = await fixture().run('server', 'orders', '--port', '0', '--http-port', '0');
  expect(outside.code).toBe(69);
  expect(outside.errors).toMatch(
    /applications in the cluster probably cannot reach a lock server on this machine, because this machine cannot reach the Pods of lock server orders/,
  );
  expect((await fixture().run('ls')).output).toMatch(/^orders +serving +1 +16 of 16$/m);
  await inPod.end();
});
