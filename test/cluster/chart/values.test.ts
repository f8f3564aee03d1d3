import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { useTools } from './fixture.ts';
import { chart, render, renderFile, runHelm } from '../../../harness/helm/helm.ts';
import { ROOT } from '../../../harness/util/root.ts';
import { EVERYTHING, find } from '../../../harness/helm/manifests.ts';
import { NOTE, valuesBySchema } from './schema.ts';

useTools();

test('helm lint passes', async () => {
  expect(await runHelm(['lint', '--strict', chart, ...EVERYTHING])).toContain('0 chart(s) failed');
});

test('the example values in docs/operations/install.md create a RoleBinding for each of the three teams', async () => {
  const docs = await readFile(join(ROOT, 'docs/operations/install.md'), 'utf8');
  const [, values = ''] = /```yaml\n(# values\.yaml\n[^]*?)```/.exec(docs) ?? [];
  const bindings = (await renderFile(values)).filter(
    ({ kind, metadata }) => kind === 'RoleBinding' && metadata.name === 'leasehold-application',
  );
  expect(bindings.map(({ metadata }) => metadata.namespace)).toEqual(['billing', 'shop', 'search']);
});

test('the monitoring values in docs/operations/install.md label everything that kube-prometheus-stack selects', async () => {
  const docs = await readFile(join(ROOT, 'docs/operations/install.md'), 'utf8');
  const [, values = ''] = /```yaml\n(metrics:\n[^]*?)```/.exec(docs) ?? [];
  const manifests = await renderFile(values, '--set', 'lockServers[0].name=orders');
  const selected = manifests.filter(({ metadata }) => metadata.labels?.release === 'monitoring');
  expect(selected.map(({ kind }) => kind).sort()).toEqual([
    'PodMonitor',
    'PrometheusRule',
    'ServiceMonitor',
  ]);
});

test('the defaults are rejected before Kubernetes 1.30, which has no admission policies, and the value of the error helps', async () => {
  const refusal = await render('--kube-version', '1.29.9').then(() => '', String);
  expect(refusal).toContain('operator.podLocks needs Kubernetes 1.30');
  const [, value = ''] = /or set (\S+)\./.exec(refusal) ?? [];
  expect(await render('--kube-version', '1.29.9', '--set', value)).not.toEqual([]);
  expect(await render('--kube-version', '1.30.0-gke.1')).not.toEqual([]);
});

test('the operator has the flag and the permissions for Jobs only with both Pod locks and Job locks', async () => {
  const ofJobs = async (...options: readonly string[]) =>
    new Set(JSON.stringify(await render(...options)).match(/--job-locks|jobs\/status/g));
  expect(await ofJobs()).toEqual(new Set(['--job-locks', 'jobs/status']));
  expect(await ofJobs('--set', 'operator.jobLocks=false')).toEqual(new Set());
  expect(await ofJobs('--set', 'operator.podLocks=false')).toEqual(new Set());
});

describe('a value of an unexpected type', () => {
  test.each([4444412, true])(
    'such as %s instead of a string is rejected with a hint to quote it, or to add a unit',
    async (wrong) => {
      let count = 0;
      const values = await valuesBySchema(({ type }) => {
        if (type !== 'text') return undefined;
        count += 1;
        return wrong;
      });
      const refusal = await renderFile(JSON.stringify(values)).then(() => '', String);
      expect(
        refusal.match(
          /^ *- at .*: value must be '(in quotes, .* use --set-string\)|a duration with .*)'$/gm,
        ),
      ).toHaveLength(count);
      expect(refusal).not.toContain('want string');
      expect(count).toBeGreaterThan(50);
    },
  );

  test('null is accepted for every optional value, and removes its default', async () => {
    const values = await valuesBySchema(({ type, isRequired }) => {
      if (type === 'boolean') return true;
      if (!isRequired) return null;
      return type === 'text' ? 'plain' : undefined;
    });
    const manifests = await renderFile(JSON.stringify(withoutEmpty(values)));
    expect(manifests.length).toBeGreaterThan(20);
    const text = JSON.stringify(manifests);
    expect(text).not.toMatch(/<nil>|%!/);
    // Kubernetes treats the null value of an environment variable as empty.
    expect((text.match(/"\w+":null/g) ?? []).filter((each) => each !== '"value":null')).toEqual([]);
    const { spec } = find(manifests, 'Deployment', 'leasehold-server-plain');
    expect(spec).not.toHaveProperty('replicas');
  });

  test.each([
    'operator',
    'image.repository',
    'operator.priorityClass.value',
    'metrics.prometheusRule.runbook',
    'networkPolicy.egress.ports',
    'flowControl.concurrencyShares',
  ])('null is rejected for the required value %s', async (value) => {
    const name = value.split('.').at(-1) ?? '';
    await expect(render('--set', `${value}=null`)).rejects.toThrow(`missing property '${name}'`);
  });

  test('large integers are not rendered in exponent notation', async () => {
    const text = JSON.stringify(
      await renderFile(
        'operator: { stuckAfter: 3000000, podSecurityContext: { runAsUser: 1000680000 } }',
      ),
    );
    expect(text).toContain('"--stuck-after=3000000"');
    expect(text).toContain('"runAsUser":1000680000');
  });
});

/**
 * Replaces each object or list that contains only nulls with a single null. Maps of labels and annotations are not
 * replaced.
 */
function withoutEmpty(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || NOTE in value) return value;
  const entries = Object.entries(value).map(([name, item]) => [name, withoutEmpty(item)] as const);
  if (entries.every(([, item]) => item === null)) return null;
  return Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries);
}

describe('the schema', () => {
  test.each([
    'image.repository=registry.example.com:5000/team/leasehold',
    'operator.holderPatterns={^(?<pod>.+)$}',
    'metrics.serviceMonitor.interval=1m30s',
    'networkPolicy.egress.cidrs={10.0.0.1/32,fd00::1/128}',
    'global.anything=1',
    'commonLabels.team=Billing_Team-2.b,commonLabels.empty=',
    'operator.resources.limits.cpu=1,operator.resources.limits.memory=0.5Gi,sidecar.resources.limits.memory=129e6',
    'lockServers[0].name=orders,lockServers[0].ttl=1m,lockServers[0].replicas=1',
    'lockServers[0].name=orders,lockServers[0].ttl=1m30s',
  ])('accepts %s', async (values) => {
    expect((await render('--set', values)).length).toBeGreaterThan(3);
  });

  test.each([
    ['operator.replica=3', 'replica'],
    ['image.repository=leasehold:1.0', '/image/repository'],
    ['operator.namespaces={Billing}', '/operator/namespaces/0'],
    ['operator.holderPatterns={.+}', '/operator/holderPatterns/0'],
    ['networkPolicy.egress.cidrs={10.0.0.1}', '/networkPolicy/egress/cidrs/0'],
    ['metrics.serviceMonitor.scrapeTimeout=soon', '/metrics/serviceMonitor/scrapeTimeout'],
    ['commonLabels.helm\\.sh/chart=x', '/commonLabels/helm.sh~1chart'],
    ['operator.podSpec.volumes={}', '/operator/podSpec/volumes'],
    ['operator.extraEnv[0].name=NODE_OPTIONS', '/operator/extraEnv/0/name'],
    ['lockServers[0].name=Orders', '/lockServers/0/name'],
    ['lockServers[0].name=orders,lockServers[0].ttl=500ms', '/lockServers/0/ttl'],
    ['lockServers[0].name=orders,lockServers[0].ttl=1m30m', '/lockServers/0/ttl'],
    ['lockServers[0].name=orders,lockServers[0].ttl=30', /ttl': .*a duration with a unit/],
    ['metrics.serviceMonitor.interval=30', /interval': .*a duration with a unit/],
    ['commonLabels.team=Billing Team', /commonLabels\/team': .*a label value/],
    ['operator.podLabels.team=-', /podLabels\/team': .*a label value/],
    ['operator.resources.limits.memory=512MB', /limits\/memory': .*such as 512Mi/],
    ['sidecar.resources.requests.cpu=1 core', /requests\/cpu': .*a quantity/],
    ['lockServers[0].name=a,lockServers[0].resources.limits.memory=1gi', /memory': .*a quantity/],
  ])('rejects %s', async (values, named) => {
    await expect(render('--set', values)).rejects.toThrow(named);
  });

  test('rejects conflicting or duplicate values with an explanation', async () => {
    const monitor = 'metrics.service=false,metrics.serviceMonitor.enabled=true';
    await expect(render('--set', monitor)).rejects.toThrow('serviceMonitor needs metrics.service');
    const bind =
      'rbac.roles=false,rbac.applications[0].namespace=a,rbac.applications[0].serviceAccounts={b}';
    await expect(render('--set', bind)).rejects.toThrow('needs rbac.roles');
    const twice = [0, 1]
      .map((at) => `rbac.applications[${at}]`)
      .map((one) => `${one}.namespace=a,${one}.serviceAccounts={b}`);
    await expect(render('--set', twice.join(','))).rejects.toThrow('names the namespace a twice');
    const servers = 'lockServers[0].name=orders,lockServers[1].name=orders';
    await expect(render('--set', servers)).rejects.toThrow('has orders twice');
  });
});
