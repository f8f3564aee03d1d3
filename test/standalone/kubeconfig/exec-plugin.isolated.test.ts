import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { isatty } from 'node:tty';
import { inspect } from 'node:util';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import type { Clock } from '../../../src/util/clock.ts';
import type { ClusterAccess } from '../../../src/kube/transport/sockets.ts';
import {
  createAuthority,
  createClientCertificate,
  type KeyPair,
} from '../../../harness/cluster/certificates.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { filesForTest, type TestFiles } from '../support/local-server.ts';
import { failure } from '../support/diagnostics.ts';

vi.mock('node:tty', { spy: true });

const API_VERSION = 'client.authentication.k8s.io/v1';
let files: TestFiles;
let now = 0;
const clock: Clock = { now: () => now, wall: () => now, schedule: () => () => undefined };

beforeEach(() => {
  files = filesForTest();
  vi.mocked(isatty).mockReturnValue(false);
});

/**
 * Writes a kubeconfig with this exec plugin, and returns its path.
 *
 * @param user - fields of the kubeconfig user other than `exec`
 */
function write(exec: object, user: object = {}, cluster: object = {}): string {
  const server = { server: 'https://127.0.0.1:1', ...cluster };
  return files.write('config', kubeconfigOf(server, { exec, ...user }));
}

function access(exec: object, user?: object, cluster?: object): Promise<ClusterAccess> {
  const kubeconfig = write(exec, user, cluster);
  return kubeconfigAccess({ kubeconfig, context: undefined }, clock);
}

function script(text: string, fields: object = {}): object {
  return { apiVersion: API_VERSION, command: 'sh', args: ['-c', text], ...fields };
}

/** Returns the ExecCredential JSON that a plugin prints for this status. */
function credential(status: object): string {
  return JSON.stringify({ apiVersion: API_VERSION, kind: 'ExecCredential', status });
}

function printed(status: object): string {
  return `echo '${credential(status)}'`;
}

/** Returns the KUBERNETES_EXEC_INFO that a plugin receives. */
async function info(fields: object, cluster?: object): Promise<unknown> {
  const text = `printenv KUBERNETES_EXEC_INFO >${files.path('info')}; ${printed({ token: 't' })}`;
  await access(script(text, fields), {}, cluster);
  return JSON.parse(files.read('info'));
}

describe('an exec plugin', () => {
  it('receives the API version and interactivity in KUBERNETES_EXEC_INFO', async () => {
    expect(await info({ interactiveMode: 'Never' })).toEqual({
      kind: 'ExecCredential',
      apiVersion: API_VERSION,
      spec: { interactive: false },
    });
    expect(await info({ apiVersion: 'client.authentication.k8s.io/v1beta1' })).toMatchObject({
      apiVersion: 'client.authentication.k8s.io/v1beta1',
    });
  });

  it('receives the cluster info if provideClusterInfo is set', async () => {
    const config = { audience: 'leases', retries: 3 };
    const { certificate } = await createAuthority();
    const authority = Buffer.from(certificate).toString('base64');
    const cluster = {
      'certificate-authority-data': authority,
      'tls-server-name': 'kubernetes',
      extensions: [{ name: 'client.authentication.k8s.io/exec', extension: config }],
    };
    expect(await info({ provideClusterInfo: true }, cluster)).toMatchObject({
      spec: {
        cluster: {
          server: 'https://127.0.0.1:1',
          'certificate-authority-data': authority,
          'tls-server-name': 'kubernetes',
          config,
        },
      },
    });
  });

  it.each([
    ['IfAvailable', true, true],
    ['IfAvailable', false, false],
    ['Always', true, true],
    ['Never', true, false],
  ])(
    'with interactiveMode %s and terminal=%s gets interactive=%s',
    async (interactiveMode, hasTerminal, expected) => {
      vi.mocked(isatty).mockReturnValue(hasTerminal);
      expect(await info({ interactiveMode })).toMatchObject({ spec: { interactive: expected } });
    },
  );

  it('gets EOF on stdin if it is not interactive', async () => {
    const credentials = await access(script(`cat; ${printed({ token: 't' })}`));
    expect(await credentials.authorization(false)).toBe('Bearer t');
  });

  it('inherits stderr', { tags: 'long' }, () => {
    const kubeconfig = write(script(`echo 'open the browser' >&2; ${printed({ token: 't' })}`));
    expect(runWith(kubeconfig)).toBe('open the browser\n');
  });

  it(
    'does not prevent the parent process from exiting while a credential refresh hangs',
    { tags: 'long' },
    async () => {
      const hang = `echo $$ >${files.path('pid')}; exec sleep 60 2>&1`;
      const text = `[ -e ${files.path('ran')} ] && { ${hang}; }; touch ${files.path('ran')}; ${printed({ token: 't' })}`;
      runWith(write(script(text)), 'void access.authorization(true);');
      const pid = (): string => (existsSync(files.path('pid')) ? files.read('pid') : '');
      await expect.poll(pid).toMatch(/\n$/);
      // `kill()` throws unless the plugin is still running. A running plugin proves that the parent process exited
      // without waiting for the plugin.
      process.kill(Number(pid()));
    },
  );

  /** Runs a process that opens this kubeconfig, and returns its output. */
  function runWith(kubeconfig: string, then = ''): string {
    const module = new URL('../../../src/kube/config/kubeconfig.ts', import.meta.url).href;
    const clockModule = new URL('../../../src/kube/system-clock.ts', import.meta.url).href;
    const code = `
      import { kubeconfigAccess } from '${module}';
      import { systemClock } from '${clockModule}';
      const access = await kubeconfigAccess({ kubeconfig: '${kubeconfig}' }, systemClock());
      ${then}`;
    const shell = `'${process.execPath}' --input-type=module - 2>&1`;
    return execFileSync('sh', ['-c', shell], { input: code, encoding: 'utf8' });
  }

  it('receives numeric-looking arguments and variables exactly as written', async () => {
    const exec = `{ command: sh, args: [-c, 'echo "$0 $ID" >${files.path('seen')}; cat ${files.path('t')}', 007], env: [{ name: ID, value: 0123 }] }`;
    files.write('t', credential({ token: 't' }));
    const kubeconfig = write({});
    files.write('config', files.read('config').replace('"exec": {}', `exec: ${exec}`));
    await kubeconfigAccess({ kubeconfig, context: undefined }, clock);
    expect(files.read('seen')).toBe('007 0123\n');
  });

  it('runs again when its credentials expire, but not for credentials that were issued already expired', async () => {
    now = Date.parse('2030-01-01T00:00:00Z');
    const give = (token: string, expirationTimestamp: string): string =>
      files.write('credential', credential({ token, expirationTimestamp }));
    give('one', '2030-01-01T01:00:00Z');
    const credentials = await access(script(`cat ${files.path('credential')}`));
    give('two', '2030-01-01T00:30:00Z');
    expect(await credentials.authorization(false)).toBe('Bearer one');
    now = Date.parse('2030-01-01T01:00:00Z');
    expect(await credentials.authorization(false)).toBe('Bearer two');
    give('three', '2030-01-01T02:00:00Z');
    expect(await credentials.authorization(false)).toBe('Bearer two');
  });

  it('is read again from the kubeconfig after a failed run', async () => {
    const expirationTimestamp = new Date(now + 60_000).toISOString();
    const give = printed({ token: 'one', expirationTimestamp });
    const credentials = await access(script(`[ ! -e ${files.path('gone')} ] && ${give}`));
    files.write('gone', '');
    now += 60_000;
    await expect(credentials.authorization(false)).rejects.toThrow(/exit code 1; log in again/);
    write(script(printed({ token: 'two' })));
    expect(await credentials.authorization(false)).toBe('Bearer two');
  });

  it('can rotate the client certificate', async () => {
    const authority = await createAuthority();
    const create = (): Promise<KeyPair> => createClientCertificate(authority, 'jane', []);
    const [one, two] = [await create(), await create()];
    const give = ({ certificate, key }: KeyPair): void => {
      const status = { clientCertificateData: certificate, clientKeyData: key };
      const expirationTimestamp = new Date(now + 60_000).toISOString();
      files.write('credential', credential({ ...status, expirationTimestamp }));
    };
    give(one);
    const credentials = await access(script(`cat ${files.path('credential')}`));
    expect(credentials.tls).toEqual({ cert: one.certificate, key: one.key });
    give(two);
    now += 60_000;
    await credentials.authorization(false);
    expect(credentials.tls).toEqual({ cert: two.certificate, key: two.key });
  });

  it("is used only after the user's static token is rejected", async () => {
    const credentials = await access(script(printed({ token: 'plugin' })), { token: 'own' });
    expect(await credentials.authorization(false)).toBe('Bearer own');
    expect(await credentials.authorization(true)).toBe('Bearer plugin');
  });
});

describe('an unusable exec plugin', () => {
  it.each([
    [{ apiVersion: 'v1' }, /: exec plugin sh: unknown apiVersion v1$/],
    [{ interactiveMode: 'Always' }, /is Always, but standard input is not a terminal$/],
    [{ interactiveMode: 'never' }, /must be Never, IfAvailable or Always, not never$/],
    [{ command: undefined }, /: the exec credential plugin has no command$/],
    [
      { command: 7 },
      /users\[leasehold-test\]\.user\.exec\.command must be a string: put 7 in quotes$/,
    ],
    [
      { command: 'leasehold-none', installHint: 'apt install \u001B[1mit' },
      /exec plugin leasehold-none: there is no such program\n\napt install it$/,
    ],
  ])('fails with CONFIGURATION for the settings %s', async (fields, message) => {
    await expect(access(script('exit 1', fields))).rejects.toEqual(
      failure('CONFIGURATION', message),
    );
  });

  it.each(['leasehold-none', '/'])(
    'does not reveal its arguments in the error message, given the command %s',
    async (command) => {
      const error: unknown = await access({ command, args: ['--client-secret=abc'] }).catch(
        (thrown: unknown) => thrown,
      );
      expect(error).toMatchObject({ code: 'CONFIGURATION' });
      expect(inspect(error)).not.toContain('abc');
    },
  );

  it.each([
    [
      'exit 3',
      /: exec plugin sh: failed with exit code 3; log in again if your login has expired$/,
    ],
    ['echo secret', /printed something that is not JSON$/],
    ['echo []', /printed no ExecCredential with a status$/],
    [`echo '{ "kind": "Status" }'`, /printed no ExecCredential of client.authentication.k8s.io/],
    [printed({}), /returned neither a token nor a certificate$/],
    [
      printed({ clientKeyData: 'k' }),
      /returned a client certificate without a key, or a key without a certificate$/,
    ],
    [printed({ token: 't', expirationTimestamp: 'soon' }), /invalid expirationTimestamp$/],
  ])('fails with a specific message for the script %s', async (text, message) => {
    await expect(access(script(text))).rejects.toThrow(message);
  });
});
