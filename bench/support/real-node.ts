import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findKubectl } from '../../harness/cluster/binaries.ts';
import { findBuilder } from '../../harness/image/builder.ts';
import { buildProjectImage } from '../../harness/image/project.ts';
import { startNodes } from '../../harness/node/node.ts';
import { surroundingsVariable } from '../../harness/pods/surroundings.ts';

const image = 'leasehold.test/leasehold:bench';

/**
 * Builds the project's image, and runs `work` while a real node with that image is up. `World.create` uses that node.
 */
export async function onRealNode<T>(work: () => Promise<T>): Promise<T> {
  await using cleanup = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-bench-'));
  cleanup.defer(() => rm(directory, { recursive: true }));
  const builder = await findBuilder();
  const archive = join(directory, 'image.tar');
  await buildProjectImage(builder, image);
  await builder.save(image, archive);
  const node = cleanup.use(await startNodes({ archives: [archive] }));
  const path = join(directory, 'surroundings.json');
  const kubeconfig = node.cluster.kubeconfigPath;
  await writeFile(path, JSON.stringify({ kubeconfig, image, kubectl: await findKubectl() }));
  process.env[surroundingsVariable] = path;
  return await work();
}
