import { readFile, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { applicationKubeconfig } from '../../../harness/cluster/application.ts';
import { CLEAR, FaultProxy } from '../../../harness/cluster/fault-proxy.ts';
import {
  client,
  leaseNames,
  leasePath,
  leftoverLeases,
  readLease,
  until,
} from '../../../harness/cluster/helpers.ts';
import { VOID_ANNOTATION } from '../../../src/protocol/lease.ts';
import { useDirectory } from '../../support/directory.ts';
import { useFixture } from '../../support/fixture.ts';

const fixture = useFixture();
const directory = useDirectory();

test('a session with an abandoned attempt stays after close(), and is no leftover once it is revoked', async () => {
  const { cluster, namespace } = fixture();
  const proxy = await FaultProxy.start([Number(new URL(cluster.url).port)]);
  onTestFinished(() => proxy.close());
  const direct = await readFile(await applicationKubeconfig(cluster, namespace), 'utf8');
  const kubeconfig = directory('kubeconfig');
  const url = `https://127.0.0.1:${proxy.port}`;
  await writeFile(kubeconfig, direct.replaceAll(cluster.url, url));
  const proxied = await client(cluster, namespace, { kubeconfig });
  await proxied.leasehold.lock('first').run(() => undefined);

  proxy.set(CLEAR, { ...CLEAR, blocked: true });
  const running = proxied.leasehold.lock('doubtful').run(() => undefined);
  await until(() => readLease(cluster, namespace, 'doubtful'), Boolean);
  proxy.reset();
  proxy.heal();
  await running;
  const { session } = await proxied.event('void');
  await until(
    () => readLease(cluster, namespace, session),
    (lease) => lease?.metadata.annotations?.[VOID_ANNOTATION] !== undefined,
  );
  expect(await leftoverLeases(cluster, namespace)).toEqual([session]);

  await proxied.leasehold.close();
  expect(await leaseNames(cluster, namespace)).toEqual([session]);
  expect(await leftoverLeases(cluster, namespace)).toEqual([]);

  const metadata = { annotations: { [VOID_ANNOTATION]: null } };
  await cluster.expect('PATCH', leasePath(namespace, session), { metadata });
  expect(await leftoverLeases(cluster, namespace)).toEqual([session]);
});
