// @module-tag long
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const url = (path: string): string => new URL(`../../../src/${path}`, import.meta.url).href;

/**
 * This script opens the in-cluster configuration and then a kubeconfig. After each step, the script prints the loaded
 * modules of `@kubernetes/client-node`, and the decoder of `@exodus/bytes`. No API server is contacted.
 */
const PROGRAM = `
import fs from 'node:fs';
import { registerHooks, syncBuiltinESMExports } from 'node:module';

const loaded = [];
registerHooks({
  load(url, context, next) {
    if (url.includes('/client-node/') || url.endsWith('/bytes/encoding-lite.js')) loaded.push(url.split('/').at(-1));
    return next(url, context);
  },
});
const read = fs.readFileSync;
fs.readFileSync = (path, ...rest) => String(path).startsWith('/var/run/secrets/') ? 'billing' : read(path, ...rest);
syncBuiltinESMExports();

await import('${url('index.ts')}');
const { openCluster } = await import('${url('kube/cluster.ts')}');
const { namespace } = await openCluster({});
const inPod = [...loaded];
await openCluster({ kubeconfig: '/dev/null' }).catch(() => undefined);
console.log(JSON.stringify({ namespace, inPod, withKubeconfig: loaded.sort() }));
`;

it('leasehold loads neither client-node nor the decoder in a Pod, and one module of each to read a kubeconfig', async () => {
  const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: '1' };
  const args = ['--input-type=module', '--eval', PROGRAM];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env });
  expect(JSON.parse(stdout)).toEqual({
    namespace: 'billing',
    inPod: [],
    withKubeconfig: ['config_types.js', 'encoding-lite.js'],
  });
});
