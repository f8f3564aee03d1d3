import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { deployExample, suggestCommands } from '../pods/quickstart.ts';
import { runMain } from '../cluster/errors.ts';
import { dockerBuilder } from '../image/builder.ts';
import { buildProjectImage } from '../image/project.ts';
import { STATE_DIRECTORY, deleteCluster, ensureCluster, loadImage, requireTools } from './kind.ts';

/**
 * The tag is not `latest`. With `latest`, Kubernetes would try to pull the image, and ignore the image that was loaded
 * into kind.
 */
const IMAGE = 'leasehold.test/leasehold:dev';

const USAGE = `Usage: npm run kind -- [--delete]

Runs the operator, an example with three replicas, and a Job whose Pods take
turns in the kind cluster "leasehold". Run it again to deploy your changes. It
needs Docker, kind, kubectl and Helm, and does not use or change your
kubeconfig.

  --delete  delete the cluster
`;

async function deploy(): Promise<void> {
  const tools = await requireTools();
  const kubeconfig = await ensureCluster();
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'leasehold-kind-'));
  const archive = join(temporary.path, 'image.tar');
  await buildProjectImage(dockerBuilder, IMAGE);
  await dockerBuilder.save(IMAGE, archive);
  await loadImage(archive);
  const target = { ...tools, kubeconfig, image: IMAGE, namespace: 'leasehold' };
  await deployExample(target);
  const commands = await suggestCommands(target, STATE_DIRECTORY);
  process.stdout.write(
    '\nThe Pods of the Job "backup" take turns by the lock "database", and three replicas of\n' +
      `examples/leader-service are running. Try:\n\n${commands}\n\n` +
      'To delete the cluster: npm run kind -- --delete\n',
  );
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { delete: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } },
  });
  if (values.help === true) process.stdout.write(USAGE);
  else await (values.delete === true ? deleteCluster() : deploy());
}

await runMain(main);
