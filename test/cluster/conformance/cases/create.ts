import { about, type Case, conform, conformEach } from '../case.ts';
import { FORGED, HELD, lease, UNKNOWN_UID } from '../objects.ts';

export const createCases: readonly Case[] = about('create', [
  conform('the Lease of an election', '201 200', async (api) => {
    await api.post('leases', lease('a', HELD));
    await api.get('leases/a');
  }),
  conform('a Lease without a spec', '201 200', async (api) => {
    await api.post('leases', lease('a'));
    await api.get('leases/a');
  }),
  conform('labels, annotations and an empty spec', '201 200', async (api) => {
    const metadata = { labels: { role: 'lock', empty: '' }, annotations: { 'a.b/c': 'd' } };
    await api.post('leases', lease('a', {}, metadata));
    await api.get('leases/a');
  }),
  conform('nulls are absent fields', '201', async (api) => {
    const spec = { holderIdentity: null, renewTime: null, leaseTransitions: null };
    await api.post('leases', lease('a', spec, { labels: null, annotations: { a: null } }));
  }),
  // If several processes create the same Lease, exactly one of them succeeds.
  conform('a name that exists', '201 409 200', async (api) => {
    await api.post('leases', lease('a'));
    await api.post('leases', lease('a', HELD));
    await api.get('leases/a');
  }),
  conform('a generated name', '201', (api) =>
    api.post('leases', lease('', HELD, { name: undefined, generateName: 'made-' })),
  ),
  conform('a generated name with an invalid prefix', '422', (api) =>
    api.post('leases', lease('', HELD, { name: undefined, generateName: 'Made_' }), {
      compare: ({ code, reason }) => ({ code, reason }),
    }),
  ),
  conform('with forged managedFields', '201', (api) =>
    api.post('leases', lease('a', HELD, { managedFields: [FORGED] })),
  ),
  conform('with an explicit field manager', '201', (api) =>
    api.post('leases?fieldManager=somebody', lease('a', HELD)),
  ),
  conform('with a field manager name that is too long', '422', (api) =>
    api.post(`leases?fieldManager=${'x'.repeat(129)}`, lease('a', HELD)),
  ),
  ...conformEach<object>(
    {
      '201': {
        'kind and apiVersion may be left out': { metadata: { name: 'a' } },
      },
      '422': {
        'without metadata': { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease' },
      },
      '400': {
        'of another kind': { ...lease('a'), kind: 'Pod' },
        'of an apiVersion that does not exist': {
          ...lease('a'),
          apiVersion: 'coordination.k8s.io/v7',
        },
        'of another group': { ...lease('a'), apiVersion: 'v1' },
      },
    },
    async (api, object) => api.post('leases', object),
  ),
  conform('the namespace must match the path', '400 201', async (api) => {
    await api.post('leases', lease('a', HELD, { namespace: 'elsewhere' }));
    await api.post('leases', lease('a', HELD, { namespace: api.namespace }));
  }),
  conform('in a namespace that does not exist', '404', async (api) => {
    const path = '/apis/coordination.k8s.io/v1/namespaces/does-not-exist/leases';
    await api.post(path, lease('a', HELD));
  }),
  conform('dryRun stores nothing', '201 404', async (api) => {
    await api.post('leases?dryRun=All', lease('a', HELD));
    await api.get('leases/a');
  }),
  conform('dryRun of a name that exists', '201 409', async (api) => {
    await api.post('leases', lease('a'));
    await api.post('leases?dryRun=All', lease('a'));
  }),
  conform('an invalid dryRun value', '422', (api) => api.post('leases?dryRun=Some', lease('a'))),
  ...conformEach<object>(
    {
      '500': {
        // A POST with a resourceVersion fails, so a client cannot recreate a deleted object from a cached copy. Status
        // 500 normally leaves the outcome unknown, but here nothing is written.
        'with a resourceVersion': { name: 'a', resourceVersion: '1' },
      },
      '422': {
        'without a name': {},
        'name in upper case': { name: 'Upper' },
        'name with an underscore': { name: 'a_b' },
        'name with a slash': { name: 'a/b' },
        'name that is ..': { name: '..' },
        'name with a leading dot': { name: '.a' },
        'name with a trailing dash': { name: 'a-' },
        'name of 254 characters': { name: 'x'.repeat(254) },
        'label key with two slashes': { name: 'a', labels: { 'a/b/c': 'd' } },
        'label key that is empty': { name: 'a', labels: { '': 'd' } },
        'label key with an empty prefix': { name: 'a', labels: { '/b': 'd' } },
        'label key of 64 characters': { name: 'a', labels: { ['k'.repeat(64)]: '' } },
        'label prefix in upper case': { name: 'a', labels: { 'A.b/c': 'd' } },
        'label value with a space': { name: 'a', labels: { a: 'b c' } },
        'label value of 64 characters': { name: 'a', labels: { a: 'v'.repeat(64) } },
        'an invalid label key and value': { name: 'a', labels: { 'a b': 'c d' } },
        'annotation key with a space': { name: 'a', annotations: { 'a b': 'c' } },
        'annotation key that is empty': { name: 'a', annotations: { '': 'c' } },
        'annotations of 262145 bytes': { name: 'a', annotations: { k: 'x'.repeat(262_144) } },
        'an invalid finalizer name': { name: 'a', finalizers: ['a/b/c'] },
        'owner without a uid': {
          name: 'a',
          ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'p' }],
        },
        'an empty owner reference': { name: 'a', ownerReferences: [{}] },
        'two controller owner references': {
          name: 'a',
          ownerReferences: ['p', 'q'].map((name) => ({
            apiVersion: 'v1',
            kind: 'Pod',
            name,
            uid: UNKNOWN_UID,
            controller: true,
          })),
        },
      },
      '201': {
        'name takes precedence over generateName': { name: 'a', generateName: 'made-' },
        // The server ignores the uid in the request and assigns its own, so a uid cannot be forged.
        'with a uid and a time': {
          name: 'a',
          uid: UNKNOWN_UID,
          creationTimestamp: '2020-01-01T00:00:00Z',
          selfLink: '/somewhere',
        },
        'with a deletionTimestamp': {
          name: 'a',
          deletionTimestamp: '2020-01-01T00:00:00Z',
          deletionGracePeriodSeconds: 30,
        },
        'name of 253 characters': { name: 'x'.repeat(253) },
        'label value of 63 characters': { name: 'a', labels: { a: 'v'.repeat(63) } },
        'annotation of any text': { name: 'a', annotations: { 'A.b/C_d': 'ü\n{}' } },
        // Annotations are limited to 256 KiB in total, counting keys and values. A lock's queue of up to 64 waiters
        // must fit into that limit.
        'annotations of 262144 bytes': { name: 'a', annotations: { k: 'x'.repeat(262_143) } },
        'finalizer without a prefix': { name: 'a', finalizers: ['keep'] },
        finalizer: { name: 'a', finalizers: ['example.com/keep'] },
      },
      '400': {
        'name that is a number': { name: 7 },
        'label value that is a number': { name: 'a', labels: { a: 1 } },
        'labels that are a list': { name: 'a', labels: ['a'] },
        'annotation value that is not a string': { name: 'a', annotations: { a: true } },
      },
    },
    async (api, metadata) => api.post('leases', { ...lease('a'), metadata }),
  ),
  // The API server does not check that the owner exists. The garbage collector deletes an object with a missing owner
  // later.
  conform('an owner that does not exist', '201', async (api) => {
    const owner = { apiVersion: 'v1', kind: 'Pod', name: 'p', uid: UNKNOWN_UID };
    await api.post(
      'leases',
      lease('a', HELD, { finalizers: ['example.com/keep'], ownerReferences: [owner] }),
    );
  }),
]);
