import { expect, it } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { VARIANTS, type Settings } from './variants.ts';
import { filesForTest } from '../support/local-server.ts';
import { failure } from '../support/diagnostics.ts';

async function read(file: string | Buffer): Promise<Settings> {
  const kubeconfig = filesForTest().write('config', file);
  const access = await kubeconfigAccess({ kubeconfig, context: undefined }, systemClock());
  const authorization = await access.authorization(false);
  return {
    namespace: access.namespace,
    token: authorization?.replace('Bearer ', '') ?? '',
    insecure: access.tls.rejectUnauthorized === false,
  };
}

it.each(VARIANTS)(
  'gives the expected settings or error for the kubeconfig variant $name',
  async ({ file, expected }) => {
    if (!(expected instanceof RegExp)) {
      expect(await read(file)).toEqual(expected);
      return;
    }
    await expect(read(file)).rejects.toEqual(failure('CONFIGURATION', expected));
  },
);
