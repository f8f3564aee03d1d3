import { expect, it } from 'vitest';
import { renderResults } from '../../cluster/versions/page.ts';
import { allPairs } from '../../../harness/cluster/version-pairs.ts';

it('the table of Kubernetes versions credits a version of leasehold only with the suites that passed on it', async () => {
  const run = { commit: 'abc', leasehold: '0.4', apiServer: '1.30.3', passed: 1, failed: [] };
  const text = renderResults(await allPairs(), {
    '1.30/etcd-3.6': {
      'pod-locks': run,
      conformance: { ...run, leasehold: '0.3' },
      guard: { ...run, failed: ['rejects a theft'] },
      real: { ...run, passed: 0 },
    },
  });
  expect(
    text
      .replaceAll(/etcd [\d.]+/g, 'etcd')
      .match(/^\|.*/gm)
      ?.slice(2),
  ).toEqual(['| 1.30.3 | 0.4 | etcd | pod-locks |', '| 1.30.3 | 0.3 | etcd | conformance |']);
  expect(text).toContain('- rejects a theft: `1.30/etcd-3.6`');
});
