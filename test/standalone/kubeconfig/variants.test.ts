import { dump } from 'js-yaml';
import { expect, it } from 'vitest';
import { kubeconfigAccess } from '../../../src/kube/config/kubeconfig.ts';
import { systemClock } from '../../../src/kube/system-clock.ts';
import { kubeconfigOf } from '../../../harness/cluster/kubeconfig.ts';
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

const MIB = 2 ** 20;
const VALID = `${kubeconfigOf({ server: 'https://127.0.0.1:1' }, { token: 'abc' })}\n`;
const YAML = dump(JSON.parse(VALID));

it('reads a kubeconfig of 10 MiB, and refuses a larger one', async () => {
  expect(await read(VALID.padEnd(10 * MIB))).toMatchObject({ token: 'abc' });
  await expect(read(VALID.padEnd(10 * MIB + 1))).rejects.toEqual(
    failure('CONFIGURATION', /config: is larger than 10 MiB$/),
  );
});

it('refuses a kubeconfig that has no size and no end', async () => {
  const choice = { kubeconfig: '/dev/zero', context: undefined };
  await expect(kubeconfigAccess(choice, systemClock())).rejects.toEqual(
    failure('CONFIGURATION', /is larger than 10 MiB$/),
  );
});

const aliases = (anchor: string, count: number): string =>
  `[${Array.from({ length: count }, () => `*${anchor}`).join(', ')}]`;
const LONG = 'x'.repeat(MIB / 16);

it('accepts aliases that expand to less than 10 MiB', async () => {
  const file = `${YAML}a: &a ${LONG}\nb: ${aliases('a', 150)}`;
  expect(await read(file)).toMatchObject({ token: 'abc' });
});

it.each(
  Object.entries({
    'nested lists': Array.from({ length: 10 }, (_, level) => {
      const items = level === 0 ? '[]' : aliases(`a${level - 1}`, 10);
      return `a${level}: &a${level} ${items}`;
    }).join('\n'),
    'a long string': `a: &a ${LONG}\nb: ${aliases('a', 160)}`,
    'a long key': `a: &a { ? ${LONG} : 1 }\nb: ${aliases('a', 160)}`,
    'a list that contains itself': 'a: &a [*a]',
  }),
)('refuses aliases of %s that expand to more than 10 MiB', async (_, extra) => {
  await expect(read(YAML + extra)).rejects.toEqual(
    failure('CONFIGURATION', /has aliases that expand to more than 10 MiB$/),
  );
});
