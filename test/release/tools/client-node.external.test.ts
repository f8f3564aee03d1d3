/** Tests the old major versions of client-node. `npm test` runs the same tests on the current one. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { KubeConfig } from '@kubernetes/client-node';
import { describe, expect, it } from 'vitest';
import { findPackages } from '../../../harness/packages/packages.ts';
import { Program } from '../../../harness/process/program.ts';
import {
  clientOf,
  startEchoServer,
  testKubeConfig,
  useCleanEnvironment,
} from '../../standalone/kubeconfig/contract.ts';
import { buildIfChanged, DIST } from '../../support/built.ts';
import { useDirectory } from '../../support/directory.ts';

const project = await findPackages('old-client-node');
const load = createRequire(join(project, 'package.json'));
const directory = useDirectory();

useCleanEnvironment();

function create(major: number): KubeConfig {
  const clientNode = load(`client-node-${major}`) as { KubeConfig: typeof KubeConfig };
  return new clientNode.KubeConfig();
}

describe.each([0, 1])('a KubeConfig of client-node version %i', (major) => {
  testKubeConfig(major, () => create(major));
});

it('a KubeConfig works if it has only applytoHTTPSOptions(), the spelling in older 0.x versions of client-node', async () => {
  const config = create(0);
  config.loadFromClusterAndUser(await startEchoServer(), { name: 'u', token: 't' });
  const applytoHTTPSOptions: unknown = Reflect.get(config, 'applyToHTTPSOptions');
  Object.assign(config, { applytoHTTPSOptions, applyToHTTPSOptions: undefined });
  expect(await (await clientOf(config))()).toEqual({ authorization: 'Bearer t' });
});

it('the KubeConfig types of client-node 0 and 1 are assignable to KubeConfigLike', async () => {
  await buildIfChanged();
  symlinkSync(join(project, 'node_modules'), directory('node_modules'));
  writeFileSync(
    directory('types.mts'),
    `import { KubeConfig as KubeConfig0 } from 'client-node-0';
     import { KubeConfig as KubeConfig1 } from 'client-node-1';
     import type { KubeConfigLike } from ${JSON.stringify(join(DIST, 'index.js'))};
     export const configs: KubeConfigLike[] = [new KubeConfig0(), new KubeConfig1()];`,
  );
  const options =
    '--ignoreConfig --noEmit --strict --exactOptionalPropertyTypes --skipLibCheck --module nodenext --types node';
  const tsc = Program.spawn(
    'node_modules/.bin/tsc',
    [directory('types.mts'), ...options.split(' ')],
    {},
  );
  expect(await tsc.finished).toMatchObject({ code: 0, output: '' });
});
