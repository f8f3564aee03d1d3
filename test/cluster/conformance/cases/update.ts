import { about, type Case, conform, conformEach } from '../case.ts';
import type { RecordingClient } from '../recording-client.ts';
import {
  FUTURE_VERSION,
  FORGED,
  HELD,
  lease,
  RENEWED_LATER,
  seenByCache,
  UNKNOWN_UID,
  type ApiObject,
} from '../objects.ts';

/** Creates the Lease `a` and returns the response body. */
async function held(api: RecordingClient): Promise<ApiObject> {
  return (await api.post('leases', lease('a', HELD))).body;
}

const renewed = { ...HELD, renewTime: RENEWED_LATER };

export const updateCases: readonly Case[] = [
  ...about('update', [
    conform('a renewal by compare-and-swap', '201 200 200', async (api) => {
      const { uid, resourceVersion } = (await held(api)).metadata;
      await api.put('leases/a', lease('a', renewed, { uid, resourceVersion }));
      await api.get('leases/a');
    }),
    conform('a stale resourceVersion', '201 200 409 200', async (api) => {
      const { uid, resourceVersion } = (await held(api)).metadata;
      await api.put('leases/a', lease('a', renewed, { uid, resourceVersion }));
      await api.put('leases/a', lease('a', HELD, { uid, resourceVersion }));
      await api.get('leases/a');
    }),
    // The server rejects a Lease update without a resourceVersion. Such an update could overwrite a new holder.
    conform('without a resourceVersion', '201 422 422', async (api) => {
      const { uid } = (await held(api)).metadata;
      await api.put('leases/a', lease('a', renewed));
      await api.put('leases/a', lease('a', renewed, { uid }));
    }),
    // A PUT creates a missing Lease, so a delayed renewal could recreate a released lock. To prevent that, leasehold
    // includes the uid in every PUT.
    conform('of a missing Lease creates it', '201 200', async (api) => {
      await api.put('leases/a', lease('a', HELD));
      await api.get('leases/a');
    }),
    conform('of a missing Lease creates it despite a resourceVersion', '201', (api) =>
      api.put('leases/a', lease('a', HELD, { resourceVersion: '1' })),
    ),
    conform('of a missing Lease with a uid', '409 409 404', async (api) => {
      await api.put('leases/a', lease('a', HELD, { uid: UNKNOWN_UID }));
      await api.put('leases/a', lease('a', HELD, { uid: UNKNOWN_UID, resourceVersion: '1' }));
      await api.get('leases/a');
    }),
    conform('of a missing Lease, dryRun', '201 404', async (api) => {
      await api.put('leases/a?dryRun=All', lease('a', HELD));
      await api.get('leases/a');
    }),
    conform('of a missing Lease in a missing namespace', '404', async (api) => {
      const path = '/apis/coordination.k8s.io/v1/namespaces/does-not-exist/leases/a';
      await api.put(path, lease('a', HELD));
    }),
    conform('of a missing Lease that is not valid', '422 422', async (api) => {
      await api.put('leases/a', lease('a', { leaseDurationSeconds: 0 }));
      await api.put('leases/A_b', lease('A_b', HELD));
    }),
    // A PUT to a deleted Lease fails if the request includes the uid. Without the uid, the PUT recreates the Lease. A
    // holder that had lost the lock would then get the lock back.
    conform('of a deleted Lease by its last version', '201 200 409 201', async (api) => {
      const { uid, resourceVersion } = (await held(api)).metadata;
      await api.delete('leases/a');
      await api.put('leases/a', lease('a', renewed, { uid, resourceVersion }));
      await api.put('leases/a', lease('a', renewed, { resourceVersion }));
    }),
    conform('of a recreated Lease', '201 200 201 409 409', async (api) => {
      const { uid, resourceVersion } = (await held(api)).metadata;
      await api.delete('leases/a');
      await held(api);
      await api.put('leases/a', lease('a', renewed, { uid, resourceVersion }));
      await api.put('leases/a', lease('a', renewed, { resourceVersion }));
    }),
    // A write that changes nothing is invisible to watchers, so a renewal must change renewTime.
    conform('an identical update keeps the resourceVersion', '201 200 200 200', async (api) => {
      const made = await held(api);
      await api.put('leases/a', made);
      await api.put(
        'leases/a',
        lease('a', HELD, { resourceVersion: made.metadata.resourceVersion }),
      );
      await api.get('leases/a');
    }),
    conform('omitted fields are removed', '201 200 200', async (api) => {
      const { body } = await api.post(
        'leases',
        lease('a', HELD, { labels: { a: 'b' }, annotations: { c: 'd' } }),
      );
      const { resourceVersion } = body.metadata;
      await api.put('leases/a', lease('a', undefined, { resourceVersion }));
      await api.get('leases/a');
    }),
    ...conformEach<string>(
      {
        '201 200 200': {
          'dryRun changes nothing': 'dryRun=All',
          'by another field manager': 'fieldManager=taker',
        },
      },
      async (api, query) => {
        const { resourceVersion } = (await held(api)).metadata;
        await api.put(`leases/a?${query}`, lease('a', renewed, { resourceVersion }));
        await api.get('leases/a');
      },
    ),
    // The guard depends on managedFields. They record when the holder's fields were last written, and by which field
    // manager.
    conform('by several field managers in turn', '201 200 200 200 200 200 200', async (api) => {
      await held(api);
      const by = (manager: string): string => `leases/a?fieldManager=${manager}`;
      await api.mergePatch(by('one'), { metadata: { annotations: { one: '1', both: '1' } } });
      await api.mergePatch(by('two'), { metadata: { annotations: { two: '2', both: '2' } } });
      await api.mergePatch(by('one'), { spec: { renewTime: RENEWED_LATER } });
      await api.mergePatch(by('two'), { metadata: { annotations: { one: null } } });
      await api.mergePatch(by('two'), { spec: { renewTime: null } });
      await api.get('leases/a');
    }),
    ...conformEach<object>(
      {
        '201 409 200': {
          'a future resourceVersion': { resourceVersion: FUTURE_VERSION },
          'another uid': { uid: UNKNOWN_UID },
          // A PUT checks the uid before the resourceVersion. A patch checks them in the opposite order.
          'another uid and a stale resourceVersion': { uid: UNKNOWN_UID, resourceVersion: '1' },
        },
        '201 500 200': {
          // The server responds with 500, which normally means that the write may have happened. Here nothing was
          // written.
          'a resourceVersion that is not a number': { resourceVersion: 'newest' },
        },
        '201 400 200': {
          'the name of another object': { name: 'b' },
          'no name': { name: undefined },
          'the namespace of another object': { namespace: 'elsewhere' },
        },
        '201 200 200': {
          'forged managedFields': { managedFields: [FORGED] },
          'managedFields emptied': { managedFields: [{}] },
          creationTimestamp: { creationTimestamp: '2020-01-01T00:00:00Z' },
          generateName: { generateName: 'made-' },
          generation: { generation: 7 },
          finalizers: { finalizers: ['example.com/keep'] },
        },
        '201 422 200': {
          'a resourceVersion of 0': { resourceVersion: '0' },
          deletionTimestamp: { deletionTimestamp: '2020-01-01T00:00:00Z' },
          deletionGracePeriodSeconds: { deletionGracePeriodSeconds: 5 },
          'invalid labels': { labels: { 'a b': 'c d' } },
          'invalid annotations': { annotations: { 'a b': 'c d' } },
        },
      },
      async (api, change) => {
        const { uid, resourceVersion } = (await held(api)).metadata;
        await api.put('leases/a', lease('a', renewed, { uid, resourceVersion, ...change }));
        await api.get('leases/a');
      },
    ),
    conform('that empties managedFields: later writes own nothing', '201 200 200', async (api) => {
      const { uid, resourceVersion } = (await held(api)).metadata;
      const emptied = { uid, resourceVersion, managedFields: [{}] };
      await api.put('leases/a', lease('a', renewed, emptied));
      await api.mergePatch('leases/a', { metadata: { annotations: { one: '1' } } });
    }),
    conform('of a collection', '405', (api) => api.put('leases', lease('a', HELD))),
    conform('of another kind', '201 400', async (api) => {
      await held(api);
      await api.put('leases/a', { ...lease('a', renewed), kind: 'Pod', apiVersion: 'v1' });
    }),
  ]),
  ...about('get', [
    conform('of a missing Lease', '404', (api) => api.get('leases/a')),
    conform('of a missing Lease in a missing namespace', '404', (api) =>
      api.get('/apis/coordination.k8s.io/v1/namespaces/does-not-exist/leases/a'),
    ),
    conform('pretty and with unknown parameters', '201 200', async (api) => {
      await held(api);
      await api.get('leases/a?pretty=true&surprise=yes');
    }),
    conform('by resourceVersion', '201 200 200 500 500', async (api) => {
      const { resourceVersion } = (await held(api)).metadata;
      await seenByCache(api);
      await api.get('leases/a?resourceVersion=0');
      await api.get(`leases/a?resourceVersion=${resourceVersion}`);
      await api.get('leases/a?resourceVersion=newest');
      await api.get('leases/a?resourceVersion=-1');
    }),
  ]),
];
