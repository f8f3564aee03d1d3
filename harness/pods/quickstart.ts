/**
 * The steps that `npm run kind` performs after loading the image. These steps work on any cluster, so the end-to-end
 * tests can run them too.
 */
import { cp, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LOCK_GATE, LOCK_LABEL } from '../../src/protocol/pod-lock/request.ts';
import { chart } from '../helm/helm.ts';
import { ROOT } from '../util/root.ts';
import { runWithOutput, runCommand } from '../node/command.ts';
import { helmEnvironment, imageFlags } from './helm.ts';

interface Target {
  readonly kubeconfig: string;
  readonly kubectl: string;
  readonly helm: string;
  /** REPOSITORY:TAG of leasehold's image, which the nodes already have. */
  readonly image: string;
  /** The namespace of the operator and of the example. It is also the name of the Helm release. */
  readonly namespace: string;
}

const TIMEOUT = '4m';

/**
 * Installs or upgrades the chart and examples/leader-service, and waits until their Pods are ready. Also starts a Job
 * whose Pods take turns.
 *
 * @param watched - the operator's namespaces. By default all, so that the examples work in any namespace.
 */
export async function deployExample(
  target: Target,
  watched: readonly string[] = [],
): Promise<void> {
  const { kubeconfig, kubectl, helm, image, namespace } = target;
  // A rebuilt image keeps its tag, so the Deployments would not replace their Pods. An annotation with this timestamp
  // forces a rollout.
  const deployedAt = new Date().toISOString();
  process.stderr.write(`Installing the chart in namespace ${namespace} ...\n`);
  await runWithOutput(
    helm,
    [
      ...['upgrade', '--install', namespace, chart, '--namespace', namespace, '--create-namespace'],
      ...imageFlags(image),
      ...['--set-json', `operator.namespaces=${JSON.stringify(watched)}`],
      ...['--set', 'operator.leaderLabel=true'],
      ...['--set-string', `operator.podAnnotations.deployed-at=${deployedAt}`],
      ...['--wait', '--timeout', TIMEOUT],
    ],
    // Hide the chart's notes. The commands in the notes have no kubectl context, so they would run against the user's
    // current cluster.
    { cwd: ROOT, env: helmEnvironment(kubeconfig), stdio: ['ignore', 'ignore', 'inherit'] },
  );

  await using overlay = await mkdtempDisposable(join(tmpdir(), 'leasehold-example-'));
  for (const name of ['base', 'leader-service']) {
    await cp(join(ROOT, 'examples', name), join(overlay.path, name), { recursive: true });
  }
  const text = JSON.stringify(kustomization(target, deployedAt));
  await writeFile(join(overlay.path, 'kustomization.yaml'), text);
  const flags = ['--kubeconfig', kubeconfig, '--namespace', namespace];
  await runWithOutput(kubectl, ['apply', '--kustomize', overlay.path, ...flags]);
  const jobFile = join(overlay.path, 'job.json');
  await writeFile(jobFile, JSON.stringify(backupJob(image)));
  // A finished Job does not run again, so replace it.
  await runWithOutput(kubectl, ['replace', '--force', '--filename', jobFile, ...flags]);
  await runWithOutput(kubectl, [
    'rollout',
    'status',
    'deployment/tickets',
    '--timeout',
    TIMEOUT,
    ...flags,
  ]);
}

/**
 * Returns a kustomization that mounts the example's source into leasehold's own image. The example then needs no image
 * of its own.
 */
function kustomization({ image, namespace }: Target, deployedAt: string): object {
  const volumeMounts = [{ name: 'source', mountPath: '/app/examples/leader-service' }];
  const template = {
    metadata: { annotations: { 'deployed-at': deployedAt } },
    spec: {
      containers: [{ name: 'main', image, volumeMounts }],
      volumes: [{ name: 'source', configMap: { name: 'tickets' } }],
    },
  };
  const patches = [
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: 'tickets' },
      spec: { template },
    },
    // Remove the example's Namespace object, because Helm has already created the namespace.
    {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: 'leasehold-examples' },
      $patch: 'delete',
    },
  ];
  return {
    namespace,
    resources: ['leader-service'],
    configMapGenerator: [{ name: 'tickets', files: ['leader-service/main.ts'] }],
    patches: patches.map((patch) => ({ patch: JSON.stringify(patch) })),
  };
}

/** Returns a Job that has three Pods at a time, for about 20 minutes. Only the Pod that holds the lock runs. */
function backupJob(image: string): object {
  const command = ['tini', '--', 'node', '-e', 'setTimeout(() => {}, 10_000)'];
  const template = {
    metadata: { labels: { [LOCK_LABEL]: 'database' } },
    spec: {
      // The chart adds the gate only on Kubernetes 1.36 and later.
      schedulingGates: [{ name: LOCK_GATE }],
      restartPolicy: 'Never',
      containers: [{ name: 'backup', image, command }],
    },
  };
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: 'backup' },
    spec: { parallelism: 3, completions: 100, ttlSecondsAfterFinished: 600, template },
  };
}

/**
 * Returns shell commands that the user can try on the example. Each command specifies the kubectl context. A command
 * therefore cannot reach another cluster, even if the user has not set KUBECONFIG.
 *
 * @param pluginDirectory - where to write the kubectl plugin
 */
export async function suggestCommands(
  { kubeconfig, kubectl, namespace }: Target,
  pluginDirectory: string,
): Promise<string> {
  await writePlugin(pluginDirectory);
  const context = await runCommand(
    kubectl,
    'config',
    'current-context',
    '--kubeconfig',
    kubeconfig,
  );
  const flags = `--context ${shellQuote(context.trim())} -n ${namespace}`;
  return [
    `export KUBECONFIG=${shellQuote(kubeconfig)}`,
    `export PATH=${shellQuote(pluginDirectory)}:"$PATH"`,
    `kubectl get pods ${flags} -l ${LOCK_LABEL}`,
    `kubectl events ${flags} | grep ' lock database' | tail`,
    `kubectl get pods ${flags} -l app=tickets -L leasehold.dev/leader`,
    `kubectl get leases ${flags}`,
    `kubectl leasehold ls ${flags}`,
    // The leader resigns at once, but its Pod serves for 20 more seconds.
    `kubectl delete pod ${flags} -l leasehold.dev/leader --wait=false`,
    `kubectl leasehold ls ${flags}`,
  ]
    .map((line) => `  ${line}`)
    .join('\n');
}

/** Writes a script that starts the kubectl plugin of this checkout. */
export async function writePlugin(directory: string): Promise<void> {
  const plugin = [process.execPath, join(ROOT, 'src/cli/kubectl-plugin.ts')].map(shellQuote);
  const script = `#!/bin/sh\nexec ${plugin.join(' ')} "$@"\n`;
  await writeFile(join(directory, 'kubectl-leasehold'), script, { mode: 0o755 });
}

function shellQuote(word: string): string {
  return /^[\w./:@-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}
