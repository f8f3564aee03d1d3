import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { Greeting } from '../../../../examples/controller/greetings.ts';
import { FaultProxy } from '../../../../harness/cluster/fault-proxy.ts';
import { leasePath } from '../../../../harness/cluster/helpers.ts';
import { renderKubeconfig } from '../../../../harness/cluster/kubeconfig.ts';
import { type Cluster, startCluster } from '../../../../harness/cluster/server.ts';
import { manifestsOf } from '../../../../harness/docs/manifests.ts';
import { Program } from '../../../../harness/process/program.ts';
import { delayAfterTerm } from '../../../../src/protocol/last-term.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';

const GREETINGS = '/apis/example.com/v1/namespaces/default/greetings';

test('a former leader of the example controller stays idle when its informer reconnects, and can lead again', async () => {
  await using cluster = await startCluster();
  const proxy = await FaultProxy.start([Number(new URL(cluster.url).port)]);
  onTestFinished(() => proxy.close());
  const proxied = join(cluster.directory, 'proxied.json');
  const url = `https://127.0.0.1:${proxy.port}`;
  await writeFile(proxied, renderKubeconfig(url, cluster.ca, { token: cluster.adminToken }));

  const first = startReplica(proxied);
  await first.printedToStderr(/cannot watch greetings[^]*cannot watch greetings/);
  expect(first.output, 'before the CRD exists').toBe('');
  const [crd] = manifestsOf('examples/controller/crd.yaml');
  await cluster.expect('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', crd);
  await first.printed(/leading/);
  const second = startReplica(cluster.kubeconfigPath);
  await createAndAwaitStatus(cluster, 'before');

  proxy.cut();
  await createAndAwaitStatus(cluster, 'cut-off');
  await first.printed(/stopped/);
  proxy.heal();
  await createAndAwaitStatus(cluster, 'healed');

  expect((await second.end()).output).toMatch(/stopped\n$/);
  await createAndAwaitStatus(cluster, 'after');
  const { output } = await first.end();
  const released = await cluster.expect<Lease>('GET', leasePath('default', 'greetings'));
  expect([released.spec?.holderIdentity, delayAfterTerm(released)]).toEqual(['', 0]);
  // No reconcile lies between the two terms, and none of the first term comes later.
  const [firstTerm = '', secondTerm = ''] = output.split('stopped\nleading\n');
  const [fence = ''] = /"fence":"\d+"/.exec(firstTerm) ?? [];
  expect(secondTerm).toContain('"name":"cut-off"');
  expect(secondTerm).not.toContain(fence);
});

function startReplica(kubeconfig: string): Program {
  const args = ['--import', './examples/stage/from-source.ts', 'examples/controller/main.ts'];
  const replica = Program.spawn(process.execPath, args, { KUBECONFIG: kubeconfig, PORT: '0' });
  onTestFinished(async () => {
    await replica.killAll();
  });
  return replica;
}

async function createAndAwaitStatus(cluster: Cluster, name: string): Promise<void> {
  const [hello] = manifestsOf('examples/controller/hello.yaml');
  await cluster.expect('POST', GREETINGS, { ...hello, metadata: { name } });
  await expect
    .poll(async () => (await cluster.expect<Greeting>('GET', `${GREETINGS}/${name}`)).status)
    .toEqual({ message: 'Hello, world!', observedGeneration: 1 });
}
