import { createServer } from 'node:https';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  createAuthority,
  createServingCertificate,
} from '../../../harness/cluster/certificates.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import type { Clock } from '../../../src/util/clock.ts';
import { filesForTest, listen } from '../support/local-server.ts';

const clock: Clock = { now: () => 0, wall: () => 0, schedule: () => () => undefined };

/** Returns an ID token that expires at the start of this year. */
function idToken(year: number): string {
  const parts = [{ alg: 'RS256' }, { exp: Date.UTC(year, 0) / 1_000 }, 'signature'];
  return parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
}

/** Starts an issuer that records requests, and writes a kubeconfig with this token and a refresh token. */
async function loggedIn(token: string, refreshToken = 'refresh') {
  const files = filesForTest();
  const authority = await createAuthority();
  const { certificate: cert, key } = await createServingCertificate(authority);
  const requests: (string | undefined)[] = [];
  const issuer = createServer({ cert, key }, (request, response) => {
    requests.push(request.url);
    response.end();
  });
  const url = `https://127.0.0.1:${await listen(issuer)}`;
  const store = (current: string): string => {
    const config = {
      'client-id': 'kubernetes',
      'id-token': current,
      'refresh-token': refreshToken,
      'idp-issuer-url': url,
      'idp-certificate-authority': files.write('ca', authority.certificate),
    };
    const user = { 'auth-provider': { name: 'oidc', config } };
    return files.write('config', kubeconfigOf({ server: url }, user));
  };
  return { choice: { kubeconfig: store(token), context: undefined }, store, requests };
}

describe('the auth-provider oidc', () => {
  it('uses the id-token of the kubeconfig, and after a 401 the token that kubectl has renewed', async () => {
    const { choice, store } = await loggedIn(idToken(2200));
    const access = await kubeconfigAccess(choice, clock);
    expect(await access.authorization(false)).toBe(`Bearer ${idToken(2200)}`);
    store(idToken(2201));
    expect(await access.authorization(true)).toBe(`Bearer ${idToken(2201)}`);
  });

  it('fails when the id-token expires without a refresh-token, and then uses a new login', async () => {
    const { choice, store } = await loggedIn(idToken(2200), '');
    const access = await kubeconfigAccess(choice, { ...clock, wall: () => Date.now() });
    vi.setSystemTime(Date.UTC(2200, 1));
    onTestFinished(() => void vi.useRealTimers());
    await expect(access.authorization(false)).rejects.toThrow('oidc has no valid id-token');
    store(idToken(2201));
    expect(await access.authorization(false)).toBe(`Bearer ${idToken(2201)}`);
  });

  // If an update of client-node makes this test fail, check the limitation in docs/reference/client.md.
  it('cannot renew an expired id-token, because client-node fails before it contacts the issuer', async () => {
    const { choice, requests } = await loggedIn(idToken(2000));
    await expect(kubeconfigAccess(choice, clock)).rejects.toThrow(
      /oidc cannot renew its id-token .*; run any kubectl command/,
    );
    expect(requests).toEqual([]);
  });
});
