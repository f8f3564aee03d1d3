import { expect, it } from 'vitest';
import { collect, GONE } from '../../../src/kube/informer/collection.ts';
import { DONE, ManualRequests, refused } from '../support/manual-requests.ts';

/** Lists two pages. The continue token expires this many times. */
function listWithExpiries(expiries: number) {
  let lists = 0;
  const requests = new ManualRequests(({ query }) => {
    const isFirstPage = !query?.continue;
    if (isFirstPage) lists += 1;
    else if (lists <= expiries) return refused(GONE);
    const name = `${isFirstPage ? 'first' : 'second'}-${lists}`;
    const metadata = { resourceVersion: '1', continue: isFirstPage ? 'token' : '' };
    return { ...DONE, body: { metadata, items: [{ metadata: { name } }] } };
  });
  return collect(requests, { path: '/x' }, ({ metadata }) => metadata);
}

it('a list whose continue token has expired starts again, without its earlier items', async () => {
  expect(await listWithExpiries(3)).toMatchObject({
    body: { items: [{ name: 'first-4' }, { name: 'second-4' }] },
  });
});

it('a list fails when its continue token expires for the fourth time', async () => {
  expect(await listWithExpiries(4)).toMatchObject({ status: GONE });
});
