import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { describe, expect, it } from 'vitest';
import { identityOf, podClaims } from '../../../src/client/identity.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { VERSION } from '../../../src/client/version.ts';
import { pause } from '../../../src/util/clock.ts';
import { connect } from '../../../src/index.ts';

function bearer(claims: object): string {
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
  return `Bearer ${part({ alg: 'RS256' })}.${part(claims)}.signature`;
}

describe('the identity of a client', () => {
  const elsewhere = { access: { server: 'https://elsewhere:6443' }, namespace: 'billing' };

  it.each([
    ['https://[fd00::1]', 'is the owner', true],
    ['https://kubernetes.default.svc', 'is the owner', true],
    ['https://10.0.0.1', 'is not the owner, because it is in another cluster', false],
  ])('comes from the POD_* variables (API server %s: the Pod %s)', (server, _, isOwner) => {
    const pod = { POD_NAME: 'p', POD_UID: 'u', POD_NAMESPACE: 'billing' };
    const env = { ...pod, KUBERNETES_SERVICE_HOST: 'fd00::1', KUBERNETES_SERVICE_PORT: '443' };
    const identity = identityOf(env, undefined, { ...elsewhere, access: { server } }, undefined);
    expect(identity).toEqual({
      name: 'p',
      owner: isOwner ? { apiVersion: 'v1', kind: 'Pod', name: 'p', uid: 'u' } : undefined,
    });
  });

  it.each(['POD_NAME', 'POD_UID', 'POD_NAMESPACE'])('ignores an empty %s', (variable) => {
    const env = {
      [variable]: '',
      KUBERNETES_SERVICE_HOST: 'elsewhere',
      KUBERNETES_SERVICE_PORT: '6443',
    };
    const claims = { pod: 'p', uid: 'u', namespace: 'billing' };
    expect(identityOf(env, claims, elsewhere, undefined)).toMatchObject({
      name: 'p',
      owner: { name: 'p', uid: 'u' },
    });
    expect(identityOf(env, undefined, elsewhere, undefined).name).toBe(hostname());
  });

  it('is the hostname and pid outside a cluster, and the hostname alone in a Pod', () => {
    const nameIn = (env: NodeJS.ProcessEnv) =>
      identityOf(env, undefined, elsewhere, undefined).name;
    expect(nameIn({})).toBe(`${hostname()}-${process.pid}`);
    expect(nameIn({ KUBERNETES_SERVICE_HOST: 'fd00::1' })).toBe(hostname());
  });

  it.each([undefined, 'Bearer opaque', 'Basic eA==', 'Bearer a.b.c', bearer({ sub: 'me' })])(
    'is not derived from the authorization header %s, which is not a Pod-bound token',
    (authorization) => {
      expect(podClaims(authorization)).toBeUndefined();
    },
  );
});

it('systemClock never fires a timer early, so a caller that checks the time in the callback cannot hang', async () => {
  const clock = systemClock();
  for (let round = 0; round < 50; round += 1) {
    const from = clock.now();
    await pause(clock, 2.9);
    expect(clock.now() - from).toBeGreaterThanOrEqual(2.9);
  }
});

describe('connect', () => {
  it.each([
    [{ ttl: '1s' }, 'INVALID_ARGUMENT'],
    [{ ttl: 2_500 }, 'INVALID_ARGUMENT'],
    [{ ttl: 'soon' }, 'INVALID_ARGUMENT'],
    [{ restAfter: 60 }, 'INVALID_ARGUMENT'],
    [{ namespace: 'Not_A_Namespace' }, 'INVALID_ARGUMENT'],
    [{ identity: '' }, 'INVALID_ARGUMENT'],
    [{ kubeconfig: '/nonexistent/kubeconfig' }, 'CONFIGURATION'],
  ])('rejects %o before sending any request', async (options, code) => {
    await expect(connect(options)).rejects.toMatchObject({ name: 'LeaseholdError', code });
  });

  it('reports the version from package.json', () => {
    const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string };
    expect(VERSION).toBe(version);
  });
});
