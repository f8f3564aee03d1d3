import { chmod, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, type TestContext } from 'vitest';
import { Program } from '../../../harness/process/program.ts';
import { applicationUser } from '../../../harness/cluster/application.ts';
import { isEmbedded, sharedCluster } from '../../../harness/cluster/shared.ts';

const RUN = fileURLToPath(new URL('../../../examples/run.ts', import.meta.url));

type OnTestFinished = TestContext['onTestFinished'];

/** Plays an example to its end, and returns what it has printed; it leaves nothing behind. */
export async function played(example: string, onTestFinished: OnTestFinished): Promise<string> {
  const { program, directory } = await started(example, onTestFinished);
  const { code, output, errors } = await program.finished;
  expect({ code, errors }).toEqual({ code: 0, errors: '' });
  expect(await readdir(directory)).toEqual(isEmbedded ? [] : ['kubeconfig']);
  return output;
}

/**
 * Starts an example, with its files in a directory that goes with the test. It runs on an API server of its own, as in
 * the README, where the tests run on the embedded one, and else in a namespace of the tests' cluster.
 */
export async function started(
  example: string,
  onTestFinished: OnTestFinished,
): Promise<{ program: Program; directory: string }> {
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-examples-test-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  // PostgreSQL runs as a user of its own, and has its files in there.
  await chmod(directory, 0o755);
  const KUBECONFIG = isEmbedded ? '' : await kubeconfigFile(directory, onTestFinished);
  // Beside other tests, a process may stall for seconds before the moment at which it is to fail.
  const environment = { TMPDIR: directory, KUBECONFIG, SHORT_TTL: '10s' };
  const program = Program.spawn(process.execPath, [RUN, example], environment);
  onTestFinished(() => void program.child.kill('SIGKILL'));
  return { program, directory };
}

async function kubeconfigFile(directory: string, onTestFinished: OnTestFinished): Promise<string> {
  const cluster = await sharedCluster();
  const namespace = await cluster.createNamespace();
  onTestFinished(async () => {
    await cluster.deleteNamespace(namespace);
    cluster.close();
  });
  const config = JSON.parse(cluster.kubeconfig(await applicationUser(cluster, namespace))) as {
    contexts: { context: { namespace?: string } }[];
  };
  for (const { context } of config.contexts) context.namespace = namespace;
  const file = join(directory, 'kubeconfig');
  await writeFile(file, JSON.stringify(config), { mode: 0o600 });
  return file;
}
