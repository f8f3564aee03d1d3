import { readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { delimiter } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { ApiServer, connectToServer } from '../../../src/testing/index.ts';
import { LONG_TTL } from '../../../harness/util/durations.ts';
import { VARIANTS } from '../../standalone/kubeconfig/variants.ts';
import { useDirectory } from '../../support/directory.ts';
import { findKubectl } from '../../../harness/cluster/binaries.ts';
import { Kubectl } from './kubectl.ts';

const MAIN = fileURLToPath(new URL('../../../src/cli/main.ts', import.meta.url));

const directory = useDirectory();
let server: ApiServer;
let kubectl: Kubectl;

beforeAll(async () => {
  server = await ApiServer.start();
  await writeFile(directory('kubeconfig'), server.kubeconfig());
  kubectl = new Kubectl(await findKubectl(), directory());
  return () => server.stop();
});

function lease(name: string, spec: object = {}): object {
  return {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name },
    spec: { holderIdentity: 'somebody', ...spec },
  };
}

async function field(name: string, path: string): Promise<string> {
  return kubectl.expect(`get lease ${name} -o jsonpath={${path}}`);
}

/**
 * Installs the CLI as the plugin `kubectl-leasehold`, which runs the TypeScript sources. Returns a PATH that contains
 * the plugin.
 */
async function pathWithPlugin(): Promise<string> {
  const link = directory('kubectl-leasehold.ts');
  await symlink(MAIN, link);
  const script = `#!/bin/sh\nexec '${process.execPath}' '${link}' "$@"\n`;
  await writeFile(directory('kubectl-leasehold'), script, { mode: 0o755 });
  return [directory(), process.env.PATH ?? ''].join(delimiter);
}

describe('kubectl against the embedded API server', () => {
  it('creates, gets and describes a Lease', async () => {
    expect(await kubectl.expect('create -f -', lease('read'))).toContain('read created');
    expect(await kubectl.expect('get leases')).toMatch(
      /NAME +HOLDER +AGE\n(.*\n)*read +somebody +\d+s/,
    );
    expect(await kubectl.expect('get leases -o wide')).toContain('somebody');
    expect(await kubectl.expect('get leases -o name')).toContain('lease.coordination.k8s.io/read');
    expect(await kubectl.expect('get lease read -o yaml')).toContain('holderIdentity: somebody');
    const read = JSON.parse(await kubectl.expect('get lease read -o json')) as { kind: string };
    expect(read.kind).toBe('Lease');
    expect(await kubectl.expect('describe lease read')).toMatch(/Holder Identity: +somebody/);
    expect(await kubectl.expect('get leases -A --sort-by=.metadata.name')).toContain('read');
    const missing = await kubectl.run(['get', 'lease', 'missing']);
    expect(missing.errors).toContain(
      'Error from server (NotFound): leases.coordination.k8s.io "missing" not found',
    );
  });

  it('apply creates a Lease, updates it and removes omitted fields', async () => {
    const apply = async (spec: object): Promise<string> =>
      kubectl.expect('apply -f -', lease('applied', spec));
    expect(await apply({ leaseDurationSeconds: 5, leaseTransitions: 1 })).toContain('created');
    expect(await apply({ leaseDurationSeconds: 5, leaseTransitions: 1 })).toContain('unchanged');
    expect(await apply({ leaseDurationSeconds: 6 })).toContain('configured');
    expect(await field('applied', '.spec')).toBe(
      '{"holderIdentity":"somebody","leaseDurationSeconds":6}',
    );
    const diff = await kubectl.run(['diff', '-f', '-'], lease('applied', { leaseTransitions: 2 }));
    expect(diff.output).toContain('leaseTransitions: 2');
  });

  it('get --watch prints created and changed Leases', async () => {
    const watching = kubectl.start(['get', 'leases', '--watch']);
    await watching.printed(/^NAME/);
    await kubectl.expect('create -f -', lease('watched'));
    await watching.printed(/^watched +somebody/m);
    await kubectl.expect('patch lease watched -p {"spec":{"holderIdentity":"next"}}');
    await watching.printed(/^watched +next/m);
    await watching.end();
  });

  it('creates a namespace that contains objects, and deletes the namespace', async () => {
    await kubectl.expect('create namespace shop');
    await kubectl.expect('create configmap settings -n shop --from-literal=a=b');
    await kubectl.expect('create serviceaccount clerk -n shop');
    await kubectl.expect('create service clusterip front -n shop --tcp=80:8080');
    await kubectl.expect('run till -n shop --image=example.invalid/none');
    const token = await kubectl.expect('create token clerk -n shop');
    expect(token.split('.')).toHaveLength(3);
    expect(await kubectl.expect('get all -n shop')).toMatch(/pod\/till +0\/1 +Pending/);
    expect(await kubectl.expect('get cm,sa,svc -n shop -o name')).toBe(
      'configmap/settings\nserviceaccount/clerk\nserviceaccount/default\nservice/front\n',
    );
    expect(await kubectl.expect('describe pod till -n shop')).toContain('example.invalid/none');
    expect(await kubectl.expect('get events -n shop')).toBe('');
    expect(await kubectl.expect('auth can-i delete leases')).toBe('yes\n');
    await kubectl.expect('delete namespace shop');
    expect((await kubectl.run(['get', 'namespace', 'shop'])).errors).toContain('NotFound');
  });

  it('runs leasehold as a kubectl plugin', async () => {
    const PATH = await pathWithPlugin();
    const plugin = (...words: string[]) =>
      kubectl.run(['leasehold', ...words], undefined, { PATH });
    await using leasehold = await connectToServer(server, { ttl: LONG_TTL });
    await using held = await leasehold.lock('invoices').acquire();
    expect(held.valid).toBe(true);
    const listed = await plugin('ls');
    expect(listed).toMatchObject({ code: 0, errors: '' });
    expect(listed.output).toMatch(/^LOCK +HOLDER.*\ninvoices +\S+ +held /m);
    expect((await plugin('describe', 'invoices')).output).toMatch(/^State +held$/m);
    expect((await plugin('--help')).output).toMatch(/^Usage: kubectl leasehold /);
    expect((await plugin('ls', '--help')).output).toMatch(/^Usage: kubectl leasehold ls /);
    const missing = await plugin('describe', 'nothing');
    expect(missing.code).toBe(66);
    expect(missing.errors).toContain('nothing');
  });

  it('discovers the API resources, schemas and server version', async () => {
    const resources = await kubectl.expect('api-resources -o name');
    expect(resources.split('\n')).toContain('leases.coordination.k8s.io');
    expect(await kubectl.expect('explain lease.spec.holderIdentity')).toContain('<string>');
    expect(await kubectl.expect('version')).toContain('Server Version: v1.37');
    expect(await kubectl.expect('get --raw /readyz')).toBe('ok');
  });
});

describe('kubectl and leasehold interpret a kubeconfig the same way', () => {
  it.each(VARIANTS)('$name', async ({ file, expected, isRefusedByKubectl }) => {
    const path = directory('variant');
    await writeFile(path, file);
    const view = ['config', 'view', '--raw', '--minify', '--output=json'];
    const { code, output } = await kubectl.run(['--kubeconfig', path, ...view]);
    expect(code).toBe(expected instanceof RegExp || isRefusedByKubectl ? 1 : 0);
    if (code !== 0) return;
    const { contexts, clusters, users } = JSON.parse(output) as {
      contexts: [{ context: { namespace?: string } }];
      clusters: [{ cluster: { 'insecure-skip-tls-verify'?: boolean } }];
      users: [{ user: { token: string } }];
    };
    expect({
      namespace: contexts[0].context.namespace ?? 'default',
      token: users[0].user.token,
      insecure: clusters[0].cluster['insecure-skip-tls-verify'] ?? false,
    }).toEqual(expected);
  });

  it('an exec plugin gets the same KUBERNETES_EXEC_INFO from kubectl and from leasehold', async () => {
    const path = directory('plugin');
    const [info, credential] = [directory('info'), directory('credential')];
    const config = JSON.parse(server.kubeconfig()) as {
      clusters: [{ cluster: object }];
      users: [{ user: { token: string } | { exec: object } }];
    };
    const apiVersion = 'client.authentication.k8s.io/v1';
    const status = config.users[0].user;
    await writeFile(credential, JSON.stringify({ apiVersion, kind: 'ExecCredential', status }));
    const args = ['-c', `printenv KUBERNETES_EXEC_INFO >${info}; cat ${credential}`];
    const how = { interactiveMode: 'IfAvailable', provideClusterInfo: true };
    config.users[0].user = { exec: { apiVersion, command: 'sh', args, ...how } };
    const extension = { audience: 'leases', retries: 3 };
    Object.assign(config.clusters[0].cluster, {
      extensions: [{ name: 'client.authentication.k8s.io/exec', extension }],
    });
    await writeFile(path, JSON.stringify(config));
    const read = async (): Promise<unknown> => JSON.parse(await readFile(info, 'utf8'));
    const answer = await kubectl.run(['--kubeconfig', path, 'get', '--raw', '/readyz']);
    expect(answer).toMatchObject({ code: 0, output: 'ok' });
    const theirs = await read();
    await rm(info);
    await kubeconfigAccess({ kubeconfig: path, context: undefined }, systemClock());
    expect(await read()).toEqual(theirs);
  });
});
