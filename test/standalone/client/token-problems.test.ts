import { expect, test } from 'vitest';
import { tokenProblem } from '../../../src/client/token-problems.ts';
import { inClusterAccess } from '../../../src/kube/config/in-cluster.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { filesForTest } from '../support/local-server.ts';

const IN_POD = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: '443' };
const DOWNWARD_API = { ...IN_POD, POD_NAME: 'web', POD_UID: '1', POD_NAMESPACE: 'shop' };
const OF_SECRET = { 'kubernetes.io/serviceaccount/namespace': 'shop' };

async function causeOf(claims: object, namespace: string, env: NodeJS.ProcessEnv = IN_POD) {
  const files = filesForTest();
  files.write('token', `x.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.x`);
  const access = { ...inClusterAccess(IN_POD, systemClock(), files.path()), namespace };
  return (await tokenProblem(env, { namespace, access }))?.cause;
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
