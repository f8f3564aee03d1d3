import { about, type Case, conform, conformEach } from '../case.ts';
import type { ApiResponse, RecordingClient } from '../recording-client.ts';
import { FUTURE_VERSION, lease } from '../objects.ts';

/** Creates Leases with different labels, so that each selector matches a subset. */
async function several(api: RecordingClient): Promise<void> {
  await api.post('leases', lease('a', {}, { labels: { role: 'lock', tier: 'gold' } }));
  await api.post('leases', lease('b', {}, { labels: { role: 'session' } }));
  await api.post('leases', lease('c', {}, { labels: { role: 'lock', tier: '' } }));
  await api.post('leases', lease('d'));
}

async function page(
  api: RecordingClient,
  limit: number,
  before?: ApiResponse,
): Promise<ApiResponse> {
  const token = before?.body.metadata.continue;
  const from = token === undefined ? '' : `&continue=${encodeURIComponent(token)}`;
  return api.get(`leases?limit=${limit}${from}`);
}

const tampered = Buffer.from('{"v":"meta.k8s.io/v1","rv":1,"start":"x"').toString('base64url');

export const listCases: readonly Case[] = about('list', [
  conform('of an empty namespace', '200', (api) => api.get('leases')),
  conform('sorted by name', '201 201 201 201 201 201 200', async (api) => {
    for (const name of ['b', 'a-1', 'a', 'a.b', 'a1', 'z']) await api.post('leases', lease(name));
    await api.get('leases');
  }),
  // Listing in a missing namespace returns an empty list, not 404. An empty list therefore does not prove that the
  // namespace exists.
  conform('of a namespace that does not exist', '200', (api) =>
    api.get('/apis/coordination.k8s.io/v1/namespaces/does-not-exist/leases'),
  ),
  conform('across namespaces', '201 201 201 201 200 200 200', async (api) => {
    await several(api);
    const mine = encodeURIComponent(`metadata.namespace=${api.namespace}`);
    const leases = '/apis/coordination.k8s.io/v1/leases';
    await api.get(`${leases}?fieldSelector=${mine}`);
    await api.get(`${leases}?fieldSelector=${mine}%2Cmetadata.name%3Db`);
    await api.get(`${leases}?fieldSelector=${mine}&labelSelector=tier`);
  }),
  ...conformEach<string>(
    {
      '201 201 201 201 200': {
        'label =': 'role=lock',
        'label ==': 'role==lock',
        'label !=': 'role!=lock',
        'label in': 'role in (lock,session)',
        'label notin': 'role notin (lock)',
        'label exists': 'tier',
        'label does not exist': '!tier',
        'label with an empty value': 'tier=',
        'label in with an empty value': 'tier in (gold,)',
        'several requirements': 'role=lock,tier!=gold,!other',
        'requirements with spaces': ' role = lock , tier in ( gold ) ',
        'label >': 'tier>1',
        'no requirement': '',
        'label selector that is malformed': 'role==',
        'label selector with an empty set': 'role in ()',
      },
      '201 201 201 201 400': {
        'label selector without a key': '=lock',
        'label selector with an open bracket': 'role in (lock',
        'label selector with a bad operator': 'role ~ lock',
        'label selector with a bad value': 'role=a b',
        'label selector with a bad key': 'a/b/c=d',
        'label > with a non-numeric value': 'tier>gold',
        'label selector with a trailing comma': 'role=lock,',
      },
    },
    async (api, selector) => {
      await several(api);
      await api.get(`leases?labelSelector=${encodeURIComponent(selector)}`);
    },
  ),
  ...conformEach<string>(
    {
      '201 201 201 201 200': {
        'field metadata.name': 'metadata.name=b',
        'field metadata.name ==': 'metadata.name==b',
        'field metadata.name !=': 'metadata.name!=b',
        'field metadata.namespace with another namespace': 'metadata.namespace=other',
        'two fields that exclude each other': 'metadata.name=a,metadata.name=b',
        'field that is empty': 'metadata.name=',
      },
      '201 201 201 201 400': {
        'field that is not supported': 'spec.holderIdentity=me',
        'field that does not exist': 'no=where',
        'field selector without an operator': 'metadata.name',
        'field selector with set syntax': 'metadata.name in (a,b)',
      },
    },
    async (api, selector) => {
      await several(api);
      await api.get(`leases?fieldSelector=${encodeURIComponent(selector)}`);
    },
  ),
  conform('with pagination', '201 201 201 201 200 200 200', async (api) => {
    await several(api);
    const first = await page(api, 2);
    const second = await page(api, 1, first);
    await page(api, 1, second);
  }),
  conform('a page as large as the list', '201 201 201 201 200 200 200', async (api) => {
    await several(api);
    await page(api, 4);
    await page(api, 5);
    await page(api, 0);
  }),
  // The server reads all pages at the revision of the first page. Objects that are created between two pages are
  // therefore not included.
  conform(
    'all pages are read at the same version',
    '201 201 201 201 200 201 201 200 200',
    async (api) => {
      await several(api);
      const first = await page(api, 2);
      await api.post('leases', lease('bb'));
      await api.post('leases', lease('e'));
      await api.delete('leases/c');
      await page(api, 10, first);
    },
  ),
  conform('pages and a selector', '201 201 201 201 200 200 200', async (api) => {
    await several(api);
    const path = 'leases?limit=1&labelSelector=role%3Dlock';
    const { body } = await api.get(path);
    const next = await api.get(
      `${path}&continue=${encodeURIComponent(body.metadata.continue ?? '')}`,
    );
    // A continue token does not guarantee more items: the remaining objects may not match the selector.
    const { continue: last = '' } = next.body.metadata;
    await api.get(`${path}&continue=${encodeURIComponent(last)}`);
  }),
  conform('pages from the cache', '201 201 201 201 200', async (api) => {
    await several(api);
    await api.get('leases?limit=2&resourceVersion=0', { compare: ({ kind }) => kind });
  }),
  conform('an invalid continue token', '400 400', async (api) => {
    await api.get('leases?limit=1&continue=garbage');
    await api.get(`leases?limit=1&continue=${tampered}`);
  }),
  conform('a continue token with a resourceVersion', '201 201 201 201 200 400 422', async (api) => {
    await several(api);
    const { body } = await page(api, 1);
    const token = encodeURIComponent(body.metadata.continue ?? '');
    await api.get(`leases?limit=1&continue=${token}&resourceVersion=5`);
    await api.get(`leases?limit=1&continue=${token}&resourceVersionMatch=Exact`);
  }),
  conform('a limit that is not a number', '400 200', async (api) => {
    await api.get('leases?limit=many');
    await api.get('leases?limit=-1');
  }),
  conform('not older than a version', '201 200 200', async (api) => {
    const { body } = await api.post('leases', lease('a'));
    const { resourceVersion } = body.metadata;
    await api.get(`leases?resourceVersion=${resourceVersion}&resourceVersionMatch=NotOlderThan`);
    await api.get(`leases?resourceVersion=${resourceVersion}`);
  }),
  conform('exactly at a version', '201 201 200 200 200 200', async (api) => {
    const { body } = await api.post('leases', lease('a'));
    const { resourceVersion } = body.metadata;
    await api.post('leases', lease('b'));
    await api.delete('leases/a');
    await api.get(`leases?resourceVersion=${resourceVersion}&resourceVersionMatch=Exact`);
    await api.get(`leases?resourceVersion=${resourceVersion}&limit=5`);
    await api.get('leases');
  }),
  // After etcd is restored from a backup, a client may send a resourceVersion that is ahead of the server. The client
  // must then get an error, not an empty list.
  conform('at a future version', '201 504 504', async (api) => {
    await api.post('leases', lease('a'));
    await api.get(`leases?resourceVersion=${FUTURE_VERSION}&resourceVersionMatch=Exact`);
    await api.get(`leases/a?resourceVersion=${FUTURE_VERSION}`);
  }),
  ...conformEach<string>(
    {
      '400': {
        'resourceVersion that is not a number': 'resourceVersion=newest',
        'timeoutSeconds that is not a number': 'timeoutSeconds=soon',
        'an empty limit': 'limit=',
        'a timeout that is not a duration': 'timeout=soon',
      },
      '422': {
        'resourceVersionMatch alone': 'resourceVersionMatch=Exact',
        'resourceVersionMatch unknown': 'resourceVersion=1&resourceVersionMatch=About',
        'exactly at resourceVersion 0': 'resourceVersion=0&resourceVersionMatch=Exact',
        'sendInitialEvents without watch': 'sendInitialEvents=true',
      },
      '200': {
        'allowWatchBookmarks without watch': 'allowWatchBookmarks=true',
        'empty parameters': 'resourceVersion=&resourceVersionMatch=&continue=',
        'unknown parameters': 'surprise=yes',
        'a timeout': 'timeout=5s',
      },
    },
    (api, query) => api.get(`leases?${query}`),
  ),
]);
