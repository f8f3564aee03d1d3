import { expect, test, vi } from 'vitest';
import type { Leasehold } from '../../../src/index.ts';
import { visibleName } from '../../../src/util/invisible-characters.ts';
import { processWarnings } from '../support/diagnostics.ts';

/** Loads the modules again, because they warn only once. */
async function freshCluster() {
  vi.resetModules();
  const { TestCluster } = await import('../../../src/testing/index.ts');
  return new TestCluster();
}

test.each(['a/b\n', 'a/b\r\n', ' a/b', 'a/b\t', 'a/b\u00a0', '\ufeffa/b', 'a\n/b', 'a/\u200bb'])(
  'the name %j looks like a/b',
  (name) => {
    expect(visibleName(name)).toBe('a/b');
  },
);

test('names with invisible characters stay separate locks, and cause one warning', async () => {
  await using cluster = await freshCluster();
  const warnings = processWarnings();
  const { leasehold } = cluster.process('a');
  for (const name of ['a b', 'größe', 'x', 'x\n', 'x ']) {
    expect(await cluster.settled(leasehold.lock(name).tryAcquire())).toMatchObject({ valid: true });
  }
  expect(warnings).toEqual([expect.stringContaining(String.raw`"x\n" is not the same as "x"`)]);
});

test.for<[string, (client: Leasehold) => unknown]>([
  ['lockAll', (client) => client.lockAll(['a', 'x\u200b'])],
  ['an election', (client) => client.election('x\u200b')],
  ['a lock server', (client) => client.server('s').lock('x\u200b')],
])('%s warns about an invisible character, and shows it', { tags: 'long' }, async ([, use]) => {
  await using cluster = await freshCluster();
  const warnings = processWarnings();
  use(cluster.process('a').leasehold);
  expect(warnings).toEqual([expect.stringContaining(String.raw`"x\u{200b}"`)]);
});
