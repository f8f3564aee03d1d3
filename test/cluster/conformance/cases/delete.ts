import { about, type Case, conform, conformEach } from '../case.ts';
import type { RecordingClient } from '../recording-client.ts';
import { HELD, lease, RENEWED_LATER, UNKNOWN_UID, type ApiObject } from '../objects.ts';

async function held(api: RecordingClient, metadata: object = {}): Promise<ApiObject> {
  return (await api.post('leases', lease('a', HELD, { ...metadata }))).body;
}

const KEPT = { finalizers: ['example.com/keep'] };

export const deleteCases: readonly Case[] = about('delete', [
  conform('removes the Lease', '201 200 404 404', async (api) => {
    await held(api);
    await api.delete('leases/a');
    await api.get('leases/a');
    await api.delete('leases/a');
  }),
  conform('the name can be reused immediately', '201 200 201', async (api) => {
    await held(api);
    await api.delete('leases/a');
    await held(api);
  }),
  // leasehold uses such a conditional DELETE to release a lock that has no waiters.
  conform('with the right uid and resourceVersion', '201 200 404', async (api) => {
    const { uid, resourceVersion } = (await held(api)).metadata;
    await api.delete('leases/a', { preconditions: { uid, resourceVersion } });
    await api.get('leases/a');
  }),
  conform('with a stale resourceVersion', '201 200 409 409 200', async (api) => {
    const { uid, resourceVersion } = (await held(api)).metadata;
    await api.mergePatch('leases/a', { spec: { leaseTransitions: 1 } });
    await api.delete('leases/a', { preconditions: { uid, resourceVersion } });
    await api.delete('leases/a', { preconditions: { resourceVersion } });
    await api.get('leases/a');
  }),
  conform('with another uid', '201 409 409', async (api) => {
    const { resourceVersion } = (await held(api)).metadata;
    await api.delete('leases/a', { preconditions: { uid: UNKNOWN_UID, resourceVersion } });
    await api.delete('leases/a', { preconditions: { uid: UNKNOWN_UID } });
  }),
  conform('with preconditions of a missing Lease', '404', (api) =>
    api.delete('leases/a', { preconditions: { uid: UNKNOWN_UID, resourceVersion: '1' } }),
  ),
  conform('with preconditions on a recreated Lease', '201 200 201 409', async (api) => {
    const { uid, resourceVersion } = (await held(api)).metadata;
    await api.delete('leases/a', { preconditions: { uid, resourceVersion } });
    await held(api);
    await api.delete('leases/a', { preconditions: { uid, resourceVersion } });
  }),
  conform('dryRun', '201 200 200 200', async (api) => {
    await held(api);
    await api.delete('leases/a?dryRun=All');
    await api.delete('leases/a', { dryRun: ['All'] });
    await api.get('leases/a');
  }),
  ...conformEach<unknown>(
    {
      '201 200 404': {
        'options with their kind': { kind: 'DeleteOptions', apiVersion: 'v1' },
        'options of the group': { kind: 'DeleteOptions', apiVersion: 'coordination.k8s.io/v1' },
        'no grace period': { gracePeriodSeconds: 0 },
        'a grace period': { gracePeriodSeconds: 30 },
        'a negative grace period': { gracePeriodSeconds: -1 },
        'propagation Background': { propagationPolicy: 'Background' },
      },
      '201 400 200': {
        'options of another kind': { kind: 'Lease', apiVersion: 'coordination.k8s.io/v1' },
        'options that are invalid JSON': '{"preconditions":',
        'options that are a list': [],
      },
      '201 422 200': {
        'an invalid propagationPolicy': { propagationPolicy: 'Sometimes' },
        'propagation and orphanDependents': {
          propagationPolicy: 'Background',
          orphanDependents: false,
        },
        'an invalid dryRun value': { dryRun: ['Some'] },
      },
      '201 409 200': {
        // An empty string in a precondition is not a wildcard. The precondition fails, and nothing is deleted.
        'an empty resourceVersion': { preconditions: { resourceVersion: '' } },
        'an empty uid': { preconditions: { uid: '' } },
        'with another uid and a stale resourceVersion': {
          preconditions: { uid: UNKNOWN_UID, resourceVersion: '1' },
        },
        'dryRun with preconditions that fail': {
          dryRun: ['All'],
          preconditions: { uid: UNKNOWN_UID },
        },
      },
    },
    async (api, options) => {
      await held(api);
      await api.delete('leases/a', options);
      await api.get('leases/a');
    },
  ),
  // These cases do not read the Lease after the DELETE. The result of a read would depend on whether the garbage
  // collector has already removed the Lease.
  ...conformEach<unknown>(
    {
      '201 200': {
        'propagation Foreground': { propagationPolicy: 'Foreground' },
        'propagation Orphan': { propagationPolicy: 'Orphan' },
        orphanDependents: { orphanDependents: true },
      },
    },
    async (api, options) => {
      await held(api);
      await api.delete('leases/a', options);
    },
  ),
  conform('options in the body and in the query', '201 200 404', async (api) => {
    await held(api);
    await api.delete('leases/a?dryRun=All', { preconditions: {} });
    await api.get('leases/a');
  }),
  conform('options in the query', '201 200', async (api) => {
    await held(api);
    await api.delete('leases/a?propagationPolicy=Foreground&gracePeriodSeconds=0');
  }),
  // A deleted Lease with a finalizer continues to exist. Clients can still read and renew the Lease, and cannot reuse
  // its name.
  conform(
    'a finalizer keeps the Lease until it is removed',
    '201 200 200 200 409 200 200 404',
    async (api) => {
      await held(api, KEPT);
      await api.delete('leases/a');
      await api.get('leases/a');
      await api.delete('leases/a');
      await api.post('leases', lease('a', HELD));
      await api.mergePatch('leases/a', { spec: { renewTime: RENEWED_LATER } });
      await api.mergePatch('leases/a', { metadata: { finalizers: null } });
      await api.get('leases/a');
    },
  ),
  conform('a finalizer removed by PUT', '201 200 200 404', async (api) => {
    await held(api, KEPT);
    const { body } = await api.delete('leases/a');
    const { uid, resourceVersion } = body.metadata;
    await api.put('leases/a', lease('a', HELD, { uid, resourceVersion }));
    await api.get('leases/a');
  }),
  conform('no finalizer can be added to a terminating Lease', '201 200 422', async (api) => {
    await held(api, KEPT);
    await api.delete('leases/a');
    await api.mergePatch('leases/a', {
      metadata: { finalizers: ['example.com/keep', 'example.com/more'] },
    });
  }),
  // Renewing a Lease that is being deleted succeeds, but does not cancel the deletion.
  conform('a renewal of a terminating Lease', '201 200 200 200', async (api) => {
    await held(api, KEPT);
    const { body } = await api.delete('leases/a');
    const { uid, resourceVersion } = body.metadata;
    const renewed = { ...HELD, renewTime: RENEWED_LATER };
    await api.put('leases/a', lease('a', renewed, { uid, resourceVersion, ...KEPT }));
    await api.get('leases/a');
  }),
  conform('a finalizer and preconditions', '201 200 409 200', async (api) => {
    const { uid, resourceVersion } = (await held(api, KEPT)).metadata;
    await api.delete('leases/a', { preconditions: { uid, resourceVersion } });
    await api.delete('leases/a', { preconditions: { uid, resourceVersion } });
    await api.delete('leases/a', { preconditions: { uid } });
  }),
  conform('of a collection', '201 201 200 200 200', async (api) => {
    await api.post('leases', lease('a', HELD, { labels: { part: 'x' } }));
    await api.post('leases', lease('b', HELD, { labels: { part: 'y' } }));
    await api.delete('leases');
    await api.get('leases');
    await api.delete('leases');
  }),
  conform('of a collection by label', '201 201 200 200', async (api) => {
    await api.post('leases', lease('a', HELD, { labels: { part: 'x' } }));
    await api.post('leases', lease('b', HELD, { labels: { part: 'y' } }));
    await api.delete('leases?labelSelector=part%3Dx');
    await api.get('leases');
  }),
  conform('of a collection by name', '201 201 200 200', async (api) => {
    await api.post('leases', lease('a'));
    await api.post('leases', lease('b'));
    await api.delete('leases?fieldSelector=metadata.name%3Db');
    await api.get('leases');
  }),
  conform('of a collection, dryRun', '201 200 200', async (api) => {
    await held(api);
    await api.delete('leases?dryRun=All');
    await api.get('leases/a');
  }),
  conform('of a collection with a finalizer in it', '201 201 200 200', async (api) => {
    await held(api, KEPT);
    await api.post('leases', lease('b'));
    await api.delete('leases');
    await api.get('leases');
  }),
  conform('of a collection with an invalid selector', '201 400 400 200', async (api) => {
    await held(api);
    await api.delete('leases?labelSelector=%3D%3D');
    await api.delete('leases?fieldSelector=spec.holderIdentity%3Dme');
    await api.get('leases/a');
  }),
  // Deleting a collection in a missing namespace succeeds, just like listing it.
  conform('of a missing Lease in a missing namespace', '404 200', async (api) => {
    await api.delete('/apis/coordination.k8s.io/v1/namespaces/does-not-exist/leases/a');
    await api.delete('/apis/coordination.k8s.io/v1/namespaces/does-not-exist/leases');
  }),
]);
