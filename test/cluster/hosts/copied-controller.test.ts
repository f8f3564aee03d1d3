/** Runs the example controller outside of the clone, with the packed library and its own service account. */
import { execFile } from 'node:child_process';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { renderKubeconfig } from '../../../harness/cluster/kubeconfig.ts';
import { startCluster } from '../../../harness/cluster/server.ts';
import { Program } from '../../../harness/process/program.ts';
import { copyController, guideSection } from '../../support/copied-controller.ts';

test('a copy of the example controller reconciles its own namespace or all namespaces, and may set finalizers', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'leasehold-controller-'));
  const cwd = await copyController(directory.path);
  await using cluster = await startCluster();
  const program = await findKubectl();
  const kubectl = async (line: string, KUBECONFIG = cluster.kubeconfigPath): Promise<string> => {
    const options = { cwd, env: { ...process.env, KUBECONFIG } };
    return (await promisify(execFile)('sh', ['-c', `exec "$0" ${line}`, program], options)).stdout;
  };
  const messages = () => kubectl("get greetings -A -o jsonpath='{.items[*].status.message}'");
  const KUBECONFIG = join(directory.path, 'kubeconfig');
  const start = (variables = {}) =>
    Program.spawn(process.execPath, [join(cwd, 'main.ts')], {
      KUBECONFIG,
      PORT: '0',
      ...variables,
    });

  await kubectl('apply -k .');
  await kubectl('wait crd/greetings.example.com --for=condition=Established');
  await kubectl('apply -n greetings -f hello.yaml');
  await kubectl('apply -n default -f hello.yaml');
  const token = (await kubectl('create token -n greetings greetings')).trim();
  await writeFile(KUBECONFIG, renderKubeconfig(cluster.url, cluster.ca, { token }));
  await kubectl('config set-context --current --namespace greetings', KUBECONFIG);

  const namespaced = start();
  await expect.poll(messages).toBe('Hello, world!');
  expect((await namespaced.end()).output).toMatch(/stopped\n$/);

  const patch = JSON.stringify({ metadata: { finalizers: ['example.com/cleanup'] } });
  await kubectl(`patch greeting/hello --type=merge --patch '${patch}'`, KUBECONFIG);

  const commands = guideSection('Watch all namespaces').match(/(?<=^\$ kubectl ).*/gm) ?? [];
  for (const line of commands) await kubectl(line);
  const clusterWide = start({ ALL_NAMESPACES: 'true' });
  await expect.poll(messages).toBe('Hello, world! Hello, world!');
  await clusterWide.end();
});
