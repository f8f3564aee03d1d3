import { expect, test } from 'vitest';
import { tokenProblem } from '../../../src/client/token-problems.ts';
import { inClusterAccess } from '../../../src/kube/config/in-cluster.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { filesForTest } from '../support/local-server.ts';

const IN_POD = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: '443' };
const DOWNWARD_API = { ...IN_POD, POD_NAME: 'web', POD_UID: '1', POD_NAMESPACE: 'shop' };
const OF_SECRET = { 'kubernetes.io/serviceaccount/namespace': 'shop' };
const boundIn = (namespace: string) => ({
  'kubernetes.io': { namespace, pod: { name: 'web', uid: '1' } },
});

async function causeOf(claims: object, namespaceFile: string, env: NodeJS.ProcessEnv = IN_POD) {
  const files = filesForTest();
  files.write('token', `x.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.x`);
  files.write('namespace', namespaceFile);
  const access = inClusterAccess(IN_POD, systemClock(), files.path());
  return (await tokenProblem(env, { ...access, access }))?.cause;
}

test.each([OF_SECRET, { 'kubernetes.io': { namespace: 'shop' } }, {}])(
  'a token with the claims %j is a problem until the downward API names the Pod',
  async (claims) => {
    expect(await causeOf(claims, 'shop')).toContain('name no Pod');
    expect(await causeOf(claims, 'shop', DOWNWARD_API)).toBeUndefined();
  },
);

test('a token without a Pod is no problem outside of a Pod, or for the locks of another namespace', async () => {
  expect(await causeOf(OF_SECRET, 'shop', {})).toBeUndefined();
  expect(await causeOf(OF_SECRET, 'locks')).toBeUndefined();
});

test('a missing namespace is a problem unless the token belongs to default', async () => {
  expect(await causeOf(boundIn('shop'), '')).toContain('default instead of shop');
  expect(await causeOf(OF_SECRET, '')).toContain('default instead of shop');
  expect(await causeOf(boundIn('shop'), 'shop')).toBeUndefined();
  expect(await causeOf(boundIn('default'), '')).toBeUndefined();
});
