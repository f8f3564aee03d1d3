import { rmSync } from 'node:fs';
import { createServer, type ServerOptions } from 'node:https';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  inClusterAccess,
  isInCluster,
  type PodAccess,
} from '../../../src/kube/config/in-cluster.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import {
  createAuthority,
  createServingCertificate,
  type KeyPair,
} from '../../../harness/cluster/certificates.ts';
import { filesForTest, listen, transportTo, type TestFiles } from '../support/local-server.ts';

const ENV = { KUBERNETES_SERVICE_HOST: '10.0.0.1', KUBERNETES_SERVICE_PORT: '443' };

describe('the service account of a Pod', () => {
  let files: TestFiles;

  beforeEach(() => {
    files = filesForTest();
    files.write('token', 'one');
  });

  function access(env: NodeJS.ProcessEnv = ENV, clock = systemClock()): PodAccess {
    return inClusterAccess(env, clock, files.path());
  }

  it('works without a ca.crt, and the description of the credentials mentions the missing file', () => {
    const account = access();
    expect(account.tls).toEqual({});
    expect(account.source).toBe('the service account of this Pod (it has no ca.crt)');
    files.write('ca.crt', 'CA\n');
    expect(access().source).toBe('the service account of this Pod');
    expect(access().tls).toEqual({ ca: 'CA' });
  });

  it('has no namespace if the namespace file is missing or empty', () => {
    expect(access().namespace).toBeUndefined();
    files.write('namespace', '\n');
    expect(access().namespace).toBeUndefined();
  });

  it('is not used without a token', () => {
    expect(isInCluster(ENV, files.path())).toBe(true);
    expect(isInCluster({}, files.path())).toBe(false);
    rmSync(files.path('token'));
    expect(isInCluster(ENV, files.path())).toBe(false);
  });

  it('reloads its token after the API server rejects the token, and after one minute', async () => {
    files.write('namespace', 'billing\n');
    let now = 0;
    const clock = { ...systemClock(), now: () => now };
    const account = access({ ...ENV, KUBERNETES_SERVICE_HOST: 'fd00::1' }, clock);
    expect(account).toMatchObject({ server: 'https://[fd00::1]:443', namespace: 'billing' });
    files.write('token', 'two');
    expect(await account.authorization(false)).toBe('Bearer one');
    expect(await account.authorization(true)).toBe('Bearer two');
    files.write('token', 'three');
    now = 60_001;
    expect(await account.authorization(false)).toBe('Bearer three');
  });

  it('keeps its token while the token file is empty', async () => {
    const account = access();
    files.write('token', '');
    expect(await account.authorization(true)).toBe('Bearer one');
    expect(() => access()).toThrow(/token is missing or empty$/);
    files.write('token', 'two\n');
    expect(await account.authorization(true)).toBe('Bearer two');
  });

  it('ignores HTTPS_PROXY', () => {
    expect(access({ ...ENV, HTTPS_PROXY: 'http://proxy:3128' })).not.toHaveProperty('agent');
  });

  it('picks up a rotated cluster CA', async () => {
    const servedBy = async (authority: KeyPair): Promise<ServerOptions> => {
      const { certificate, key } = await createServingCertificate(authority);
      return { cert: certificate, key };
    };
    const [before, after] = [await createAuthority(), await createAuthority()];
    const server = createServer(await servedBy(before), (_, answer) => answer.end('{}'));
    const port = String(await listen(server));
    files.write('ca.crt', before.certificate);
    let now = 0;
    const account = access(
      { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: port },
      { ...systemClock(), now: () => now },
    );
    const transport = transportTo(undefined, Object.assign(account, { namespace: 'default' }));
    const read = () => transport.request({ method: 'GET', path: '/leases' });
    expect(await read()).toMatchObject({ kind: 'done' });
    server.setSecureContext(await servedBy(after));
    server.closeAllConnections();
    expect(await read()).toMatchObject({ kind: 'unknown' });
    files.write('ca.crt', after.certificate);
    now += 31_000;
    expect(await read()).toMatchObject({ kind: 'done' });
  });
});
