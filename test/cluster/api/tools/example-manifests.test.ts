import { execFile } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { loadAll } from 'js-yaml';
import { beforeAll, describe, expect, test } from 'vitest';
import type { ClusterAccess } from '../../../../harness/cluster/access.ts';
import { findKubectl } from '../../../../harness/cluster/binaries.ts';
import { sharedCluster } from '../../../../harness/cluster/shared.ts';
import { ROOT } from '../../../../harness/util/root.ts';

const NAMESPACE = 'leasehold-examples';
const names = globSync('examples/*/play.ts', { cwd: ROOT })
  .map((path) => join(path, '..'))
  // Some examples have no manifests.
  .filter((directory) => existsSync(join(ROOT, directory, 'kustomization.yaml')));

interface Container {
  readonly image: string;
  readonly args?: readonly string[];
}

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly namespace?: string };
  readonly spec?: {
    readonly template?: {
      readonly spec: {
        readonly containers: readonly Container[];
        readonly initContainers?: readonly Container[];
      };
    };
  };
}

describe('the example manifests', () => {
  let cluster: ClusterAccess;
  let kubectl: (words: readonly string[]) => Promise<string>;

  beforeAll(async () => {
    cluster = await sharedCluster();
    const program = await findKubectl();
    const env = { ...process.env, KUBECONFIG: cluster.kubeconfigPath };
    kubectl = async (words) =>
      (await promisify(execFile)(program, words, { cwd: ROOT, env })).stdout;
    return async () => {
      await cluster.deleteNamespace(NAMESPACE);
      cluster.close();
    };
  });

  test.each(names)('of %s are accepted by the API server', async (directory) => {
    // kubectl rejects unknown fields.
    const output = await kubectl(['apply', '-k', directory]);
    expect(output).toMatch(/^serviceaccount\/leasehold-example /m);
    const manifests = loadAll(await kubectl(['kustomize', directory])) as Manifest[];
    for (const { kind, metadata } of manifests) {
      expect(metadata.namespace).toBe(kind === 'Namespace' ? undefined : NAMESPACE);
    }
    const containers = manifests.flatMap(({ spec }) => {
      const pod = spec?.template?.spec;
      return [...(pod?.initContainers ?? []), ...(pod?.containers ?? [])];
    });
    const [ours, ...others] = containers.filter(({ image }) => image.includes('leasehold'));
    expect(others).toEqual([]);
    // The sidecar example is written in Python, so it has no main.ts.
    const isOfNode = existsSync(join(ROOT, directory, 'main.ts'));
    expect(ours).toMatchObject(
      isOfNode
        ? {
            image: 'registry.example.com/leasehold-examples',
            args: ['run', '--', 'node', join(directory, 'main.ts')],
          }
        : {
            image: 'registry.example.com/leasehold',
            args: ['elect', 'reports', '--http', ':$(LEASEHOLD_SIDECAR_PORT)'],
          },
    );
  });
});
