import { beforeAll, expect, test } from 'vitest';
import { chart, render } from '../../../harness/helm/helm.ts';
import { eventually } from '../../../harness/process/program.ts';
import { onlyIf } from '../../support/conditions.ts';
import { useTools } from './fixture.ts';
import { ChartCluster } from './installed.ts';
import { argumentsAfter, canMutate, warningsOf } from './pod-locks/admission.ts';
import {
  CONTAINER,
  namespaceForPods,
  newPod,
  type PodOptions,
  podsPath,
  rejection,
  untilRejected,
} from './pod-locks/pods.ts';

interface Container {
  readonly name: string;
  readonly env?: readonly { readonly name: string; readonly value?: string }[];
}

interface Spec {
  readonly initContainers?: readonly Container[];
  readonly containers: readonly Container[];
}

const ENABLED = ['--set', 'sidecar.injection.enabled=true'];
const labels = { 'leasehold.dev/sidecar': 'true' };
const imagePullSecrets = [{ name: 'registry' }];
const URL = { name: 'LEASEHOLD_URL', value: 'http://127.0.0.1:7117/pods/$(LEASEHOLD_POD_UID)' };

useTools();

function labelled(spec: object = {}, options: PodOptions = {}): object {
  return newPod({ labels, gates: [], spec: { imagePullSecrets, ...spec }, ...options });
}

test('before Kubernetes 1.36, the chart rejects injection and names the alternatives', async () => {
  await expect(render(...ENABLED, '--kube-version', '1.35.0')).rejects.toThrow(
    /needs Kubernetes 1\.36.*Helm template or Kustomize/,
  );
});

onlyIf(canMutate).describe('sidecar injection', () => {
  let site: ChartCluster;
  let namespace: string;

  beforeAll(async () => {
    site = await ChartCluster.open();
    await site.helm(
      'install',
      'leasehold',
      chart,
      ...ENABLED,
      '--set',
      'image.pullSecrets={registry}',
    );
    namespace = await namespaceForPods(site.cluster);
    // The rejection needs both the mutating and the validating policy.
    await untilRejected(
      site.cluster,
      'POST',
      podsPath(namespace),
      labelled({ imagePullSecrets: [] }),
    );
    await eventually('the warnings', async () => (await warningsFor(namespace, { labels })).length);
    return () => site[Symbol.asyncDispose]();
  });

  async function admitted(pod: object, where = namespace): Promise<Spec> {
    const path = `${podsPath(where)}?dryRun=All`;
    return (await site.cluster.expect<{ spec: Spec }>('POST', path, pod)).spec;
  }

  /** Applies a Job whose Pod template has this metadata. */
  async function warningsFor(where: string, metadata: object, own: object = {}): Promise<string[]> {
    const spec = { restartPolicy: 'Never', containers: [CONTAINER] };
    const job = { metadata: { name: 'job', ...own }, spec: { template: { metadata, spec } } };
    const path = `/apis/batch/v1/namespaces/${where}/jobs?dryRun=All`;
    const response = await site.cluster.request('POST', path, job);
    expect(response.status).toBe(201);
    return warningsOf(response);
  }

  test('adds the sidecar as the first init container, with a token, and gives all others its URL', async () => {
    const initContainers = [{ ...CONTAINER, name: 'migrate', env: [{ name: 'OWN', value: '1' }] }];
    const token = { mountPath: '/var/run/secrets/kubernetes.io/serviceaccount' };
    expect(await admitted(labelled({ initContainers }))).toMatchObject({
      initContainers: [
        { name: 'leasehold', restartPolicy: 'Always', volumeMounts: [token] },
        { name: 'migrate', env: [{ name: 'LEASEHOLD_POD_UID' }, URL, { name: 'OWN' }] },
      ],
      containers: [{ env: [{ name: 'LEASEHOLD_POD_UID' }, URL] }],
    });
  });

  test("keeps a container's own LEASEHOLD_URL", async () => {
    const env = [{ name: 'LEASEHOLD_URL', value: 'http://localhost:7117' }];
    const { containers } = await admitted(labelled({ containers: [{ ...CONTAINER, env }] }));
    expect(containers[0]?.env).toEqual(env);
  });

  test.each([
    ['without the label', labelled({}, { labels: {} }), undefined],
    [
      'with the label "false"',
      labelled({}, { labels: { 'leasehold.dev/sidecar': 'false' } }),
      undefined,
    ],
    [
      'with the sidecar',
      labelled({ initContainers: [{ ...CONTAINER, name: 'leasehold' }] }),
      ['leasehold'],
    ],
    [
      'with a sidecar of another name',
      labelled({ initContainers: [{ name: 'locks', image: 'leasehold', args: ['sidecar'] }] }),
      ['locks'],
    ],
  ])('leaves a Pod %s alone', async (_, pod, names) => {
    const { initContainers, containers } = await admitted(pod);
    expect(initContainers?.map(({ name }) => name)).toEqual(names);
    expect(containers[0]?.env).toBeUndefined();
  });

  test('passes the Pod Security level restricted', async () => {
    const restricted = await namespaceForPods(site.cluster);
    await site.kubectl(
      'label',
      'namespace',
      restricted,
      'pod-security.kubernetes.io/enforce=restricted',
    );
    await expect(admitted(labelled(), restricted)).rejects.toThrow('PodSecurity');
    const securityContext = {
      runAsNonRoot: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
      seccompProfile: { type: 'RuntimeDefault' },
    };
    const pod = labelled({ containers: [{ ...CONTAINER, securityContext }] });
    expect((await admitted(pod, restricted)).initContainers).toHaveLength(1);
  });

  test('does not run the sidecar as root in a Pod of root', async () => {
    expect(await admitted(labelled({ securityContext: { runAsUser: 0 } }))).toMatchObject({
      initContainers: [{ securityContext: { runAsUser: 65532 } }],
    });
  });

  test("with hostNetwork, reserves the annotation's ports on the node", async () => {
    const annotations = {
      'leasehold.dev/sidecar-port': '7200',
      'leasehold.dev/sidecar-metrics-port': '9200',
    };
    expect(await admitted(labelled({ hostNetwork: true }, { annotations }))).toMatchObject({
      initContainers: [{ ports: [{ hostPort: 7200 }, { name: 'lock-metrics', hostPort: 9200 }] }],
      containers: [{ env: [{}, { value: URL.value.replace('7117', '7200') }] }],
    });
  });

  test.each([
    [
      'automountServiceAccountToken: true',
      labelled({ automountServiceAccountToken: false }),
      labelled({ automountServiceAccountToken: true }),
    ],
    [
      'imagePullSecrets: [{ name: registry }]',
      labelled({ imagePullSecrets: [] }),
      labelled({ imagePullSecrets }),
    ],
    [
      'numbers from 1 to 65535',
      labelled({}, { annotations: { 'leasehold.dev/sidecar-port': 'http' } }),
      labelled({}, { annotations: { 'leasehold.dev/sidecar-port': '7200' } }),
    ],
  ])('rejects a Pod whose sidecar cannot start until it has "%s"', async (remedy, wrong, fixed) => {
    expect(await rejection(site.cluster, 'POST', podsPath(namespace), wrong)).toContain(remedy);
    expect((await admitted(fixed)).initContainers).toHaveLength(1);
  });

  test('warns about a missing role with a command that ends the warning', async () => {
    const other = await namespaceForPods(site.cluster);
    const [warning = ''] = await warningsFor(other, { labels });
    await site.kubectl(...argumentsAfter('kubectl', warning));
    await eventually('the role', async () => (await warningsFor(other, { labels })).length === 0);
  });

  test('warns about a label on the Job instead of its template', async () => {
    expect(await warningsFor(namespace, {}, { labels })).toEqual([
      expect.stringContaining('in spec.template.metadata.labels'),
    ]);
  });
});
