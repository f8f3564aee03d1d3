import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { V1FlowSchemaSpec, V1MatchResources } from '@kubernetes/client-node';
import { load } from 'js-yaml';
import { describe, expect, test } from 'vitest';
import { manifestsOf } from '../../../harness/docs/manifests.ts';
import { useTools } from './fixture.ts';
import { chart, render, runHelm, template } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';
import {
  EVERYTHING,
  LOCK_SERVERS,
  byName,
  find,
  type Manifest,
} from '../../../harness/helm/manifests.ts';

useTools();

describe('the rendered chart', () => {
  // The default values are not tested here, because `deploy/` contains their rendered output and is under version
  // control.
  test.each(['everything', 'free', 'lock-servers'])(
    'puts the values of %s.yaml into the expected fields',
    async (name) => {
      const manifests = await render('-f', `test/cluster/chart/${name}.yaml`);
      const text = await readFile(join(ROOT, `test/cluster/chart/expected/${name}.yaml`), 'utf8');
      for (const [object, expected] of Object.entries(load(text) as Record<string, object>)) {
        const [kind = '', called = ''] = object.split(' ');
        expect(find(manifests, kind, called), object).toMatchObject(expected);
      }
    },
  );

  test.each([
    [{ operator: 'Exists' }, []],
    [
      { key: 'node.kubernetes.io/not-ready', effect: 'NoExecute', tolerationSeconds: 600 },
      [{ key: 'node.kubernetes.io/unreachable' }],
    ],
  ])('does not override the toleration %j', async (own, added) => {
    const manifests = await render('--set-json', `operator.tolerations=${JSON.stringify([own])}`);
    expect(find(manifests, 'Deployment', 'leasehold-operator').spec).toMatchObject({
      template: { spec: { tolerations: [own, ...added] } },
    });
  });

  test('adds no anti-affinity if spreadOver omits the hostname', async () => {
    const manifests = await render('--set', 'operator.spreadOver={zone}');
    expect(JSON.stringify(manifests)).not.toContain('podAntiAffinity');
  });

  test('links alerts to the runbook URL from the values', async () => {
    const { spec } = find(await render(...EVERYTHING), 'PrometheusRule', 'leasehold-operator');
    const runbook = 'https://docs.example.com/leasehold/alerts#leaseholdoperatorabsent';
    expect(JSON.stringify(spec)).toContain(runbook);
  });

  test('has the standard app.kubernetes.io labels on every object except the Lease', async () => {
    for (const { kind, metadata } of await render(...EVERYTHING, ...LOCK_SERVERS)) {
      if (kind === 'Lease') continue;
      expect({ kind, ...metadata.labels }).toMatchObject({
        'app.kubernetes.io/name': 'leasehold',
        'app.kubernetes.io/instance': 'leasehold',
        // An upgrade must not rewrite a policy only for its version.
        ...(!kind.includes('AdmissionPolicy') && {
          'app.kubernetes.io/version': expect.stringMatching(/^\d+\./) as string,
        }),
        'app.kubernetes.io/managed-by': 'Helm',
        'app.kubernetes.io/component': expect.stringMatching(/./) as string,
      });
    }
  });

  test('puts commonLabels and commonAnnotations on every object and Pod, and passes them to its programs', async () => {
    const common = ['commonLabels.owner=billing', 'commonAnnotations.contact=$(TEAM)'];
    const values = [...common, 'operator.createLease=false'].join();
    const manifests = await render(...EVERYTHING, ...LOCK_SERVERS, '--set', values);
    const metadata = { labels: { owner: 'billing' }, annotations: { contact: '$(TEAM)' } };
    for (const manifest of manifests) {
      const name = `${manifest.kind} ${manifest.metadata.name}`;
      expect(manifest, name).toMatchObject({ metadata });
      if (manifest.kind !== 'Deployment') continue;
      expect(manifest.spec, name).toMatchObject({ template: { metadata } });
      const { template } = manifest.spec as {
        template: { spec: { containers: { env: object[] }[] } };
      };
      expect(template.spec.containers[0]?.env, name).toEqual(
        expect.arrayContaining([
          { name: 'LEASEHOLD_LABELS', value: '{"owner":"billing","team":"platform"}' },
          // Kubernetes would expand $(TEAM).
          { name: 'LEASEHOLD_ANNOTATIONS', value: '{"contact":"$$(TEAM)"}' },
        ]),
      );
    }
  });

  test('gives the election Lease only labels that stay constant across upgrades (the guard rejects edits of a held Lease)', async () => {
    const { metadata } = find(await render(...EVERYTHING), 'Lease', 'leasehold-operator');
    expect(metadata.labels).toEqual({
      'app.kubernetes.io/name': 'leasehold',
      'app.kubernetes.io/instance': 'leasehold',
      'app.kubernetes.io/component': 'operator',
    });
  });

  test('omits the Lease with operator.createLease=false, for Argo CD', async () => {
    const manifests = await render('--set', 'operator.createLease=false');
    expect(manifests.map(({ kind }) => kind)).not.toContain('Lease');
  });

  test('states the namespaces of each FlowSchema rule, without which Argo CD reports OutOfSync', async () => {
    const rules = (await render(...EVERYTHING))
      .filter(({ kind }) => kind === 'FlowSchema')
      .flatMap(({ spec }) => (spec as V1FlowSchemaSpec).rules ?? [])
      .flatMap(({ resourceRules = [] }) => resourceRules);
    expect(rules).not.toEqual([]);
    expect(rules.filter(({ namespaces }) => !namespaces)).toEqual([]);
  });

  test('states the defaults of each mutating policy and binding, without which Argo CD reports OutOfSync', async () => {
    const values =
      'guard.mutating=true,operator.podLockPolicies.mutating=true,sidecar.injection.enabled=true';
    const manifests = await render(...EVERYTHING, '--kube-version=1.36.0', '--set', values);
    const mutating = manifests.filter(({ kind }) => kind.startsWith('MutatingAdmissionPolicy'));
    expect(mutating).toHaveLength(8);
    for (const { kind, metadata, spec } of mutating) {
      const name = `${kind} ${metadata.name}`;
      const { matchConstraints, matchResources } = spec as Record<string, V1MatchResources>;
      const match = matchConstraints ?? matchResources;
      for (const field of ['matchPolicy', 'namespaceSelector', 'objectSelector']) {
        expect(match, name).toHaveProperty(field);
      }
      for (const rule of match?.resourceRules ?? []) expect(rule, name).toHaveProperty('scope');
    }
  });

  test('omits roles and bindings with rbac.create=false', async () => {
    const manifests = await render('--set', 'rbac.create=false');
    const kinds = manifests.map(({ kind }) => kind);
    expect(kinds.filter((kind) => kind.includes('Role'))).toEqual([]);
    expect(kinds).toContain('ServiceAccount');
    // The test Pod is omitted too, because it would have no permissions.
    expect(kinds).not.toContain('Pod');
  });

  test('uses a custom Helm release name as the prefix of object names', async () => {
    const names = (await template('blue', chart, ['-n', 'x'])).map((each) => each.metadata.name);
    expect(names).toContain('blue-leasehold-application');
    expect(names).toContain('blue-leasehold-operator');
  });

  test('given two Helm releases with the same name in different namespaces, shares only the user-facing ClusterRoles', async () => {
    const values = ['--set', 'flowControl.enabled=true,metrics.serviceMonitor.enabled=true'];
    const more = [
      ...['--set', 'metrics.serviceMonitor.namespace=monitoring'],
      ...['--set', 'operator.podLockPolicies.mutating=true'],
    ];
    const [one = [], two = []] = await Promise.all(
      ['one', 'two'].map((namespace) => render('-n', namespace, ...values, ...more)),
    );
    const key = ({ kind, metadata }: Manifest): string =>
      `${kind} ${metadata.namespace ?? ''} ${metadata.name}`;
    const shared = one.filter((each) => two.some((other) => key(other) === key(each)));
    expect(shared.map(key)).toEqual(
      ['application', 'viewer', 'repair'].map((role) => `ClusterRole  leasehold-${role}`),
    );
    for (const { metadata } of shared) {
      expect(metadata.annotations).toEqual({
        'helm.sh/resource-policy': 'keep',
        'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
        'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
        'kustomize.toolkit.fluxcd.io/prune': 'disabled',
      });
    }
  });

  test('puts files/dashboard.json into the dashboard ConfigMap unchanged', async () => {
    const manifests = await render(...EVERYTHING);
    const { data } = find(manifests, 'ConfigMap', 'leasehold-dashboard');
    const file = await readFile(join(ROOT, chart, 'files/dashboard.json'), 'utf8');
    expect(data?.['leasehold.json']?.trim()).toBe(file.trim());
  });

  test('has no cluster-scoped objects if the operator is limited to namespaces', async () => {
    const manifests = await render(
      '--set',
      'operator.namespaces={billing},rbac.roles=false,operator.priorityClass.create=false',
      ...['--set', 'operator.podLockPolicies.enabled=false'],
    );
    const unplaced = manifests.filter(({ metadata }) => metadata.namespace === undefined);
    expect(unplaced).toEqual([]);
  });

  test('has only ClusterRoles if the operator is disabled', async () => {
    const kinds = new Set(
      (await render('--set', 'test=false,operator.enabled=false')).map(({ kind }) => kind),
    );
    expect([...kinds]).toEqual(['ClusterRole']);
  });

  test('can have lock servers without the operator', async () => {
    const alone = ['--set', 'test=false,rbac.roles=false,operator.enabled=false'];
    const names = (await render(...LOCK_SERVERS, ...alone)).map(({ kind, metadata }) => {
      return `${kind} ${metadata.namespace ?? ''} ${metadata.name}`;
    });
    expect(names).toContain('Deployment leasehold leasehold-server-orders');
    expect(names).toContain('Deployment shop leasehold-server-users');
    expect(names).toContain('PrometheusRule leasehold leasehold-operator');
    expect(names.filter((name) => !/-server|PrometheusRule|users$/.test(name))).toEqual([]);
  });

  test('has the test Pod as its only Helm hook, and keeps that Pod for `helm test --logs`', async () => {
    const hooks = (await render()).filter(
      ({ metadata }) => metadata.annotations?.['helm.sh/hook'] !== undefined,
    );
    expect(hooks.map(({ kind, metadata }) => [kind, metadata.name])).toEqual([
      ['Pod', 'leasehold-test'],
    ]);
    expect(hooks[0]?.metadata.annotations).toEqual({
      'helm.sh/hook': 'test',
      'helm.sh/hook-delete-policy': 'before-hook-creation',
    });
  });

  test('has the same version as package.json', async () => {
    const { version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as {
      version: string;
    };
    const shown = await runHelm(['show', 'chart', chart]);
    expect(shown).toContain(`\nversion: ${version}\n`);
    expect(shown).toContain(`appVersion: ${version}\n`);
  });
});

describe('the guard policies in the chart', () => {
  const mutating = 'admissionregistration.k8s.io/v1/MutatingAdmissionPolicy';
  test.each([
    ['deploy/guard', ['guard'], []],
    [
      'deploy/guard-1.36 if the cluster supports mutating policies',
      ['guard', 'guard-1.36'],
      ['--api-versions', mutating],
    ],
    [
      'deploy/guard-1.36 with guard.mutating=true',
      ['guard', 'guard-1.36'],
      ['--set', 'guard.mutating=true'],
    ],
    [
      'deploy/guard with guard.mutating=false',
      ['guard'],
      ['--set', 'guard.mutating=false', '--api-versions', mutating],
    ],
  ])('are identical to %s', async (_, directories, options) => {
    const applied = new Map<string, Manifest>();
    for (const manifest of manifestsOf(...directories.map((name) => `deploy/${name}/*.yaml`))) {
      applied.set(`${manifest.kind} ${manifest.metadata.name}`, manifest);
    }
    const rendered = (await render('--set', 'guard.enabled=true', ...options)).filter(
      ({ metadata }) => metadata.labels?.['app.kubernetes.io/component'] === 'guard',
    );
    const expected = [...applied.values()].map(withoutLabels);
    expect(byName(rendered.map(withoutLabels))).toEqual(byName(expected));
    expect(rendered.length).toBeGreaterThan(8);
  });

  test.for(['true', 'false'])(
    'protect the keys of guard.protectedKeys with guard.mutating=%s',
    async (marks) => {
      const values = `guard.enabled=true,guard.mutating=${marks},guard.protectedKeys={example.com/ttl}`;
      const all = await render('--set', values);
      for (const name of ['leasehold-guard', 'leasehold-guard-locks']) {
        const { variables } = find(all, 'ValidatingAdmissionPolicy', name).spec as {
          variables: { name: string; expression: string }[];
        };
        expect(variables.find((one) => one.name === 'protectedKeys')?.expression).toMatch(
          /^\['argocd[^\]]+\] \+ \["example.com\/ttl"\]$/,
        );
      }
    },
  );

  test('have a kept policy for each kind of parameter, which is no hook with helm template', async () => {
    const all = await render(...EVERYTHING, '--no-hooks', '--api-versions', mutating);
    const kept = all.filter(({ metadata }) => metadata.name === 'leasehold-lease-cache');
    const annotations = {
      'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
      'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
    };
    expect(kept).toMatchObject([{ metadata: { annotations } }, { metadata: { annotations } }]);
    const paramKinds = (manifests: readonly Manifest[]): Set<string> =>
      new Set(JSON.stringify(manifests).match(/"paramKind":\{.*?\}/g));
    expect(paramKinds(kept).size).toBe(1);
    expect(paramKinds(all)).toEqual(paramKinds(kept));
  });

  test('are disabled by default', async () => {
    const names = async (...options: readonly string[]) =>
      (await render(...options)).map(({ metadata }) => metadata.name);
    expect(await names()).not.toContain('leasehold-guard');
    expect(await names('--set', 'guard.enabled=true')).toContain('leasehold-guard');
  });
});

function withoutLabels(manifest: Manifest): Manifest {
  const { labels: _, ...metadata } = manifest.metadata;
  return { ...manifest, metadata };
}
