/**
 * These tests show where `KubeConfig` of `@kubernetes/client-node` behaves differently from kubectl. leasehold has a
 * workaround for each difference. If a test fails after an update of client-node, that difference is gone. Then delete
 * the workaround.
 */
import { symlinkSync } from 'node:fs';
import type { RequestOptions } from 'node:https';
import { delimiter } from 'node:path';
import { KubeConfig } from '@kubernetes/client-node';
import { afterEach, expect, it, vi } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { VARIANTS } from './variants.ts';
import { filesForTest, type TestFiles } from '../support/local-server.ts';

const CLUSTER = { server: 'https://127.0.0.1:1' };
const EXEC = { apiVersion: 'client.authentication.k8s.io/v1', interactiveMode: 'Never' };

afterEach(() => {
  vi.unstubAllEnvs();
});

// Each name below selects a kubeconfig from `VARIANTS`, and client-node must not produce its `expected` result. Other
// tests verify that kubectl (test/integration/kubeconfig/kubectl.embedded.external.test.ts) and leasehold
// (variants.test.ts) do produce that result.
it.each([
  'UTF-16, as PowerShell 5 redirects',
  'several documents',
  'a key that is there twice',
  'a merged mapping',
  'insecure-skip-tls-verify: yes',
  'insecure-skip-tls-verify: "true"',
  'namespace: 0777',
])('client-node differs from kubectl for a kubeconfig with %s', (name) => {
  const variant = VARIANTS.find((one) => one.name === name);
  if (!variant) throw new Error(`there is no variant ${name}`);
  const read = (): unknown => {
    const config = new KubeConfig();
    try {
      config.loadFromFile(filesForTest().write('config', variant.file));
    } catch {
      return 'error';
    }
    return {
      namespace: config.getContextObject(config.currentContext)?.namespace,
      token: config.getCurrentUser()?.token,
      insecure: config.getCurrentCluster()?.skipTLSVerify,
    };
  };
  expect(read()).not.toEqual(variant.expected instanceof RegExp ? 'error' : variant.expected);
});

interface Difference {
  readonly name: string;
  /** Writes the kubeconfig files for this test case, and returns the paths to put in `KUBECONFIG`. */
  readonly write: (files: TestFiles) => string[];
  /** The headers that kubectl sends. */
  readonly headers: Record<string, unknown>;
  readonly clientNode: Record<string, unknown> | RegExp;
}

const withUser = (files: TestFiles, user: Record<string, unknown>, name = 'config'): string =>
  files.write(name, kubeconfigOf(CLUSTER, user));

const DIFFERENCES: readonly Difference[] = [
  {
    name: 'the first of two entries with one name counts',
    write: (files) => [withUser(files, { token: 'a' }), withUser(files, { token: 'b' }, 'second')],
    headers: { authorization: 'Bearer a' },
    clientNode: /Duplicate/,
  },
  {
    name: 'a missing file in KUBECONFIG is skipped',
    write: (files) => [files.path('missing'), withUser(files, { token: 'a' })],
    headers: { authorization: 'Bearer a' },
    clientNode: /ENOENT/,
  },
  {
    name: 'tokenFile is read',
    write: (files) => [withUser(files, { tokenFile: files.write('token', 'a') })],
    headers: { authorization: 'Bearer a' },
    clientNode: {},
  },
  {
    name: 'token-file is ignored',
    write: (files) => [withUser(files, { as: 'a', 'token-file': files.path('missing') })],
    headers: { 'impersonate-user': 'a' },
    clientNode: /ENOENT/,
  },
  {
    name: 'as-groups, as-uid and as-user-extra are sent',
    write: (files) => [
      withUser(files, {
        as: 'a',
        'as-uid': 'u',
        'as-groups': ['g'],
        'as-user-extra': { k: ['v'] },
      }),
    ],
    headers: {
      'impersonate-user': 'a',
      'impersonate-uid': 'u',
      'impersonate-group': ['g'],
      'impersonate-extra-k': ['v'],
    },
    clientNode: { 'Impersonate-User': 'a' },
  },
  {
    name: 'credentials are not sent over plain http',
    write: (files) => [
      files.write(
        'config',
        kubeconfigOf(
          { server: 'http://127.0.0.1:1', 'insecure-skip-tls-verify': true },
          { token: 'a' },
        ),
      ),
    ],
    headers: {},
    clientNode: { Authorization: 'Bearer a' },
  },
  {
    name: 'the path of an exec plugin is relative to the kubeconfig',
    write: (files) => {
      symlinkSync('/bin/sh', files.path('plugin'));
      return [
        withUser(files, { exec: { ...EXEC, command: './plugin', args: printTokenArgs('a') } }),
      ];
    },
    headers: { authorization: 'Bearer a' },
    clientNode: /ENOENT/,
  },
  {
    name: 'an exec plugin gets KUBERNETES_EXEC_INFO',
    write: (files) => [
      withUser(files, {
        exec: { ...EXEC, command: 'sh', args: printTokenArgs('info-${KUBERNETES_EXEC_INFO:+set}') },
      }),
    ],
    headers: { authorization: 'Bearer info-set' },
    clientNode: { Authorization: 'Bearer info-' },
  },
];

/** Returns `sh` arguments for a command that prints an ExecCredential with this token. */
function printTokenArgs(token: string): string[] {
  const credential = { apiVersion: EXEC.apiVersion, kind: 'ExecCredential', status: { token } };
  return ['-c', `cat <<END\n${JSON.stringify(credential)}\nEND`];
}

async function clientNodeHeaders(): Promise<unknown> {
  const config = new KubeConfig();
  config.loadFromDefault();
  const options: RequestOptions = {};
  await config.applyToHTTPSOptions(options);
  return options.headers;
}

it.each(DIFFERENCES)(
  'leasehold follows kubectl where client-node does not: $name',
  async ({ write, headers, clientNode }) => {
    vi.stubEnv('KUBECONFIG', write(filesForTest()).join(delimiter));
    const access = await kubeconfigAccess(
      { kubeconfig: undefined, context: undefined },
      systemClock(),
    );
    expect({ ...access.headers, authorization: await access.authorization(false) }).toEqual(
      headers,
    );
    if (clientNode instanceof RegExp) await expect(clientNodeHeaders()).rejects.toThrow(clientNode);
    else expect(await clientNodeHeaders()).toEqual(clientNode);
  },
);
