import { about, type Case, conform, conformEach } from '../case.ts';
import { createLock, HELD, RENEWED_LATER, UNKNOWN_UID } from '../objects.ts';

function annotations(values: Readonly<Record<string, string | null>>): object {
  return { metadata: { annotations: values } };
}

function atVersion(resourceVersion: string | null): object {
  return { metadata: { resourceVersion }, spec: { leaseTransitions: 1 } };
}

export const mergePatchCases: readonly Case[] = [
  ...about('merge patch', [
    // A waiter uses such a patch to join a lock's queue. The patch cannot conflict with other writes, and preserves the
    // annotations of other waiters.
    conform('adds, changes and removes annotations', '201 200 200 200 200', async (api) => {
      await createLock(api);
      await api.mergePatch('leases/a', annotations({ 'queue/2': 'two' }));
      await api.mergePatch('leases/a', annotations({ 'queue/2': '2', 'queue/1': null }));
      await api.mergePatch('leases/a', annotations({ 'queue/2': null }));
      await api.get('leases/a');
    }),
    conform('with the right resourceVersion', '201 200', async (api) => {
      const { resourceVersion } = (await createLock(api)).metadata;
      await api.mergePatch('leases/a', {
        metadata: { resourceVersion },
        spec: { leaseTransitions: 1 },
      });
    }),
    conform('with a stale resourceVersion', '201 200 409 409', async (api) => {
      const { resourceVersion } = (await createLock(api)).metadata;
      await api.mergePatch('leases/a', annotations({ 'queue/2': 'two' }));
      await api.mergePatch('leases/a', {
        metadata: { resourceVersion },
        spec: { leaseTransitions: 1 },
      });
      // The resourceVersion precondition is checked even if the patch changes nothing.
      await api.mergePatch('leases/a', { metadata: { resourceVersion } });
    }),
    conform('with the right uid', '201 200', async (api) => {
      const { uid } = (await createLock(api)).metadata;
      await api.mergePatch('leases/a', { metadata: { uid, annotations: { 'queue/2': 'two' } } });
    }),
    conform('of a missing Lease', '404 404 404', async (api) => {
      await api.mergePatch('leases/a', annotations({ 'queue/1': 'one' }));
      await api.mergePatch('leases/a', { metadata: { uid: UNKNOWN_UID } });
      await api.get('leases/a');
    }),
    conform('of a recreated Lease', '201 200 201 422', async (api) => {
      const { uid } = (await createLock(api)).metadata;
      await api.delete('leases/a');
      await createLock(api);
      await api.mergePatch('leases/a', { metadata: { uid, annotations: { 'queue/2': 'two' } } });
    }),
    conform(
      'that changes nothing keeps the resourceVersion',
      '201 200 200 200 200 200',
      async (api) => {
        await createLock(api);
        await api.mergePatch('leases/a', {});
        await api.mergePatch('leases/a', annotations({ 'queue/1': 'one' }));
        await api.mergePatch('leases/a', annotations({ missing: null }));
        await api.mergePatch('leases/a', { spec: { renewTime: HELD.renewTime } });
        await api.get('leases/a');
      },
    ),
    conform('dryRun changes nothing', '201 200 200', async (api) => {
      await createLock(api);
      await api.mergePatch('leases/a?dryRun=All', annotations({ 'queue/2': 'two' }));
      await api.get('leases/a');
    }),
    conform('by another field manager', '201 200 200', async (api) => {
      await createLock(api);
      await api.mergePatch('leases/a?fieldManager=taker', { spec: { renewTime: RENEWED_LATER } });
      await api.get('leases/a');
    }),
    ...conformEach<unknown>(
      {
        '201 500 200': {
          'with a resourceVersion that is not a number': atVersion('x'),
        },
        '201 409 200': {
          // The server checks the resourceVersion before the uid. The response is therefore the same 409, whether the
          // Lease was recreated or only modified.
          'with another uid and a stale resourceVersion': {
            metadata: { uid: UNKNOWN_UID, resourceVersion: '1' },
          },
        },
        '201 400 200': {
          'removes all metadata': { metadata: null },
          'another name': { metadata: { name: 'b' } },
          'another namespace': { metadata: { namespace: 'elsewhere' } },
          'that is a list': [],
          'that is a string': '"text"',
          'that is null': 'null',
          'that is invalid JSON': '{"metadata":',
          'that is empty': '',
        },
        '201 422 200': {
          // The server rejects a resourceVersion that is `0`, empty or null. These values do not mean "any version", so
          // a client bug cannot make the write unconditional.
          'with a resourceVersion of 0': atVersion('0'),
          'with an empty resourceVersion': atVersion(''),
          'with no resourceVersion': atVersion(null),
          // A uid mismatch gets 422 in a patch, but 409 in a PUT. A malformed patch gets 422 too, so a client must
          // inspect `details.causes` to distinguish the two errors.
          'with another uid': { metadata: { uid: UNKNOWN_UID, annotations: { b: 'c' } } },
          'another kind': { kind: 'Pod' },
          'another apiVersion': { apiVersion: 'v1' },
          'annotations that are a list': { metadata: { annotations: [] } },
          'annotations that are a string': { metadata: { annotations: 'x' } },
          'an annotation that is a number': annotations({ a: 7 as never }),
          'an invalid label': { metadata: { labels: { a: 'b c' } } },
          'annotations beyond the limit': annotations({ a: 'x'.repeat(262_144) }),
        },
        '201 200 200': {
          'removes the spec': { spec: null },
          'another creationTimestamp': { metadata: { creationTimestamp: '2020-01-01T00:00:00Z' } },
        },
      },
      async (api, patch) => {
        await createLock(api);
        await api.mergePatch('leases/a', patch);
        await api.get('leases/a');
      },
    ),
  ]),
  ...about('patch', [
    conform('with an unsupported content type', '201 415 415', async (api) => {
      await createLock(api);
      const headers = { 'content-type': 'application/json' };
      await api.send('PATCH', 'leases/a', {}, { headers });
      await api.send('PATCH', 'leases/a', {}, { headers: { 'content-type': 'text/plain' } });
    }),
    conform('with a content type parameter', '201 200', async (api) => {
      await createLock(api);
      const headers = { 'content-type': 'application/merge-patch+json; charset=utf-8' };
      await api.send('PATCH', 'leases/a', annotations({ a: 'b' }), { headers });
    }),
    conform('of a collection', '405', (api) => api.mergePatch('leases', annotations({ a: 'b' }))),
  ]),
];
