import { createHmac } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'leasehold';
import { ApiServer, TestCluster } from 'leasehold/testing';

async function takeOver(): Promise<void> {
  const cluster = new TestCluster();
  const first = cluster.process('first');
  const second = cluster.process('second');
  await first.leasehold.lock('package').acquire();
  const next = second.leasehold.lock('package').acquire();
  first.crash();
  await cluster.settled(next);
  await cluster[Symbol.asyncDispose]();
}

/**
 * Checks that OIDC credentials work. OIDC needs code from `@kubernetes/client-node`, and leasehold bundles only a part
 * of that library.
 */
async function connectWithOidc(): Promise<void> {
  const server = await ApiServer.start();
  const kubeconfig = JSON.parse(server.kubeconfig()) as { users: { user: object }[] };
  const provider = { name: 'oidc', config: { 'id-token': idToken(server) } };
  for (const one of kubeconfig.users) one.user = { 'auth-provider': provider };
  writeFileSync('oidc.kubeconfig', JSON.stringify(kubeconfig));
  const leasehold = await connect({ kubeconfig: 'oidc.kubeconfig' });
  await leasehold.lock('package').run(() => undefined);
  await leasehold.close();
  await server.stop();
}

function idToken(server: ApiServer): string {
  const claims = { sub: 'somebody', exp: Math.floor(Date.now() / 1_000) + 3_600 };
  const payload = [{ alg: 'HS256' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const signature = createHmac('sha256', server.state().tokenKey).update(payload);
  return `${payload}.${signature.digest('base64url')}`;
}

async function main(): Promise<void> {
  await takeOver();
  await connectWithOidc();
}

void main();
