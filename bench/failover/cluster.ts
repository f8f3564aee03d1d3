import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findKubectl } from '../../harness/cluster/binaries.ts';
import { findBuilder } from '../../harness/image/builder.ts';
import { buildClientsImage, buildProjectImage } from '../../harness/image/project.ts';
import { startTwoNodes, type TwoNodes } from '../../harness/pods/two-nodes.ts';

const image = 'leasehold.test/leasehold:bench';
const clients = 'leasehold.test/clients:bench';

/**
 * Runs a measurement on two real nodes with the operator.
 *
 * @param build - false to use the images of the previous run
 */
export async function onTwoNodes<T>(
  build: boolean,
  measure: (cluster: TwoNodes) => Promise<T>,
): Promise<T> {
  const builder = await findBuilder();
  if (build) {
    await buildProjectImage(builder, image);
    await buildClientsImage(builder, clients, image);
  }
  await using directory = await mkdtempDisposable(join(tmpdir(), 'leasehold-bench-'));
  const archives = [
    join(directory.path, 'image.tar'),
    join(directory.path, 'clients.tar'),
  ] as const;
  await builder.save(image, archives[0]);
  await builder.save(clients, archives[1]);
  const environment = { image, clients, python: clients, kubectl: await findKubectl() };
  await using cluster = await startTwoNodes(environment, archives, 'operator.verbose=false');
  return await measure(cluster);
}
