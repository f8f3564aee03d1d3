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

/** Runs an example to completion, checks that it leaves no files behind, and returns its output. */
export async function runExample(example: string, onTestFinished: OnTestFinished): Promise<string> {
  const { program, directory } = await started(example, onTestFinished);
  const { code, output, errors } = await program.finished;
  expect({ code, errors }).toEqual({ code: 0, errors: '' });
  expect(await readdir(directory)).toEqual(isEmbedded ? [] : ['kubeconfig']);
  return output;
}

/**
 * Starts an example in a temporary directory, which is removed after the test. If the tests have a real cluster, the
 * example runs in a namespace of that cluster. Otherwise the example starts its own API server, as in the README.
 */
export async function started(
  example: string,
  onTestFinished: OnTestFinished,
): Promise<{ program: Program; directory: string }> {
  const directory = await mkdtemp(join(tmpdir(), 'leasehold-examples-test-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  // PostgreSQL runs as a separate user and needs access to its files in this directory.
  await chmod(directory, 0o755);
  const KUBECONFIG = isEmbedded ? '' : await kubeconfigFile(directory, onTestFinished);
  // Give the example a longer TTL, because parallel tests can stall a process for seconds. A process must not lose its
  // lock before the example injects its fault.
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
