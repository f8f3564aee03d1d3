import { dump, load } from 'js-yaml';
import { format } from 'prettier';

/** The only hand-written definition of the sidecar's container. All others are generated from this file. */
export const SIDECAR_PATCH = 'deploy/sidecar/opt-in/container.yaml';
const HOST_NETWORK_VARIABLES = ['LEASEHOLD_POD_IP', 'LEASEHOLD_HOST_IP'];

interface Container {
  readonly env: readonly { readonly name: string }[];
  readonly securityContext: object;
}

interface Patch {
  readonly spec: {
    readonly template: { readonly spec: { readonly initContainers: readonly [Container] } };
  };
}

/**
 * Generates the other kustomize patches and the chart's container, keyed by file path. These copies are necessary
 * because a patch cannot apply at two paths in an object, and neither a component nor a chart can read outside files.
 *
 * @param source - the text of {@link SIDECAR_PATCH}
 */
export async function sidecarPatches(source: string): Promise<Map<string, string>> {
  const [optIn] = (load(source) as Patch).spec.template.spec.initContainers;
  // `deploy/sidecar` also patches workloads that have not opted in, so its sidecar container must work in any Pod. The
  // Pod may run as root, so set `runAsUser`. The Pod may use hostNetwork although its programs do not put the Pod's UID
  // into sidecar URLs, so omit the variables for hostNetwork.
  const lenient = {
    ...optIn,
    env: optIn.env.filter(({ name }) => !HOST_NETWORK_VARIABLES.includes(name)),
    securityContext: { ...optIn.securityContext, runAsUser: 65532 },
  };
  const patches = {
    'deploy/sidecar/opt-in/cronjob.yaml': cronJob(optIn),
    'deploy/sidecar/container.yaml': deployment(lenient),
    'deploy/sidecar/cronjob.yaml': cronJob(lenient),
    'charts/leasehold/files/sidecar.yaml': optIn,
  };
  const files = new Map<string, string>();
  for (const [path, patch] of Object.entries(patches)) {
    const text = `# Written by \`npm run chart\` from ${SIDECAR_PATCH}.\n${dump(patch)}`;
    files.set(path, await format(text, { parser: 'yaml', singleQuote: true }));
  }
  return files;
}

/** `deploy/sidecar/first` finds the patched workloads by this label. */
const metadata = { name: 'any', labels: { 'leasehold.dev/sidecar': 'true' } };

function specWith(container: Container): Patch['spec'] {
  return { template: { spec: { initContainers: [container] } } };
}

function deployment(container: Container): object {
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: specWith(container) };
}

function cronJob(container: Container): object {
  const spec = { jobTemplate: { spec: specWith(container) } };
  return { apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec };
}
