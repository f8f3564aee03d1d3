import { about, type Case, conform, conformEach } from '../case.ts';
import { createLock, lease, UNKNOWN_UID } from '../objects.ts';

export const jsonPatchCases: readonly Case[] = about('JSON patch', [
  conform('test, add, replace, remove, move and copy', '201 200 200', async (api) => {
    await createLock(api);
    await api.jsonPatch('leases/a', [
      { op: 'test', path: '/spec/holderIdentity', value: 'me' },
      { op: 'add', path: '/metadata/annotations/queue~12', value: 'two' },
      { op: 'replace', path: '/spec/leaseTransitions', value: 1 },
      { op: 'remove', path: '/spec/acquireTime' },
      { op: 'copy', from: '/spec/holderIdentity', path: '/metadata/labels/holder' },
      { op: 'move', from: '/metadata/labels/role', path: '/metadata/labels/part' },
    ]);
    await api.get('leases/a');
  }),
  // A failed `test` operation and a malformed patch both get status 422. A client that uses `test` for compare-and-swap
  // therefore cannot distinguish a conflict from a bug in the client.
  conform('a failing test operation', '201 422 200', async (api) => {
    await createLock(api);
    await api.jsonPatch('leases/a', [
      { op: 'add', path: '/metadata/annotations/a', value: 'b' },
      { op: 'test', path: '/spec/holderIdentity', value: 'you' },
    ]);
    await api.get('leases/a');
  }),
  conform('a test of a string needs the escapes of Go', '201 422 422 200', async (api) => {
    await api.post('leases', lease('a', {}, { annotations: { text: '<>&\u2028\u2029é' } }));
    const escaped = String.raw`\u003c\u003e\u0026\u2028\u2029`;
    for (const text of ['<>&\u2028\u2029é', `${escaped}\\u00e9`, `${escaped}é`]) {
      const patch = `[{"op":"test","path":"/metadata/annotations/text","value":"${text}"}]`;
      await api.jsonPatch('leases/a', patch);
    }
  }),
  conform('with a stale resourceVersion', '201 409', async (api) => {
    await createLock(api);
    await api.jsonPatch('leases/a', [
      { op: 'replace', path: '/metadata/resourceVersion', value: '1' },
      { op: 'replace', path: '/spec/leaseTransitions', value: 1 },
    ]);
  }),
  conform('with another uid', '201 422', async (api) => {
    await createLock(api);
    await api.jsonPatch('leases/a', [{ op: 'replace', path: '/metadata/uid', value: UNKNOWN_UID }]);
  }),
  conform('that changes nothing keeps the resourceVersion', '201 200 200', async (api) => {
    await createLock(api);
    await api.jsonPatch('leases/a', []);
    await api.jsonPatch('leases/a', [{ op: 'test', path: '/kind', value: 'Lease' }]);
  }),
  conform('of a missing Lease', '404', (api) =>
    api.jsonPatch('leases/a', [{ op: 'remove', path: '/spec' }]),
  ),
  conform('items of a list', '201 200 422 422 422', async (api) => {
    const finalizers = ['example.com/one', 'example.com/two'];
    await api.post('leases', lease('a', {}, { finalizers }));
    await api.jsonPatch('leases/a', [
      { op: 'add', path: '/metadata/finalizers/-', value: 'example.com/three' },
      { op: 'remove', path: '/metadata/finalizers/0' },
      { op: 'replace', path: '/metadata/finalizers/0', value: 'example.com/four' },
      { op: 'add', path: '/metadata/finalizers/1', value: 'example.com/five' },
    ]);
    await api.jsonPatch('leases/a', [{ op: 'remove', path: '/metadata/finalizers/7' }]);
    await api.jsonPatch('leases/a', [
      { op: 'replace', path: '/metadata/finalizers/7', value: 'x' },
    ]);
    await api.jsonPatch('leases/a', [{ op: 'add', path: '/metadata/finalizers/7', value: 'x' }]);
  }),
  // The annotation key contains a slash, as leasehold's own keys do. The path must escape that slash as `~1`. The
  // `test` operation acts as a precondition.
  conform('removes an annotation conditionally', '201 200 422', async (api) => {
    await createLock(api);
    const path = '/metadata/annotations/queue~11';
    await api.jsonPatch('leases/a', [
      { op: 'test', path, value: 'one' },
      { op: 'remove', path },
    ]);
    await api.jsonPatch('leases/a', [
      { op: 'test', path, value: 'one' },
      { op: 'remove', path },
    ]);
  }),
  conform('of the whole document', '201 422 422', async (api) => {
    await createLock(api);
    await api.jsonPatch('leases/a', [{ op: 'replace', path: '', value: lease('a') }]);
    await api.jsonPatch('leases/a', [{ op: 'remove', path: '' }]);
  }),
  ...conformEach<unknown>(
    {
      '201 422 200': {
        'removes a missing field': [{ op: 'remove', path: '/metadata/labels/no' }],
        'adds below a missing parent': [{ op: 'add', path: '/no/no', value: 1 }],
        'tests a missing field': [{ op: 'test', path: '/spec/no', value: 1 }],
        'an unknown operation': [{ op: 'spoil', path: '/spec', value: 1 }],
        'an operation without a path': [{ op: 'remove' }],
        'a path without a slash': [{ op: 'remove', path: 'spec' }],
        'an invalid result': [{ op: 'replace', path: '/spec/leaseDurationSeconds', value: 0 }],
        'a wrong type': [{ op: 'replace', path: '/spec/holderIdentity', value: 7 }],
        'an invalid timestamp': [{ op: 'replace', path: '/spec/renewTime', value: 'now' }],
      },
      '201 200 200': {
        // `replace` succeeds on a missing field, so its success does not prove that the field existed.
        'replaces a missing field': [{ op: 'replace', path: '/spec/no', value: 1 }],
        'tests a missing field for null': [{ op: 'test', path: '/spec/no', value: null }],
        'an operation without a value': [{ op: 'add', path: '/spec/leaseTransitions' }],
      },
      '201 400 200': {
        'that is an object': { spec: {} },
        'that is invalid JSON': '[{"op":',
        'that is empty': '',
      },
    },
    async (api, patch) => {
      await createLock(api);
      await api.jsonPatch('leases/a', patch);
      await api.get('leases/a');
    },
  ),
]);
