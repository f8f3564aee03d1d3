import { about, type Case, conform } from '../case.ts';
import type { RecordingClient } from '../recording-client.ts';
import { configMap, HELD, lease, namespaceObject, type ApiObject } from '../objects.ts';

const NAMESPACES = '/api/v1/namespaces';

/**
 * Puts the test namespace into the Terminating phase. The embedded server would remove the namespace immediately, so a
 * Lease with a finalizer blocks the removal. The real test cluster has no namespace controller, and never removes the
 * namespace.
 */
async function terminate(api: RecordingClient): Promise<void> {
  await api.post('leases', lease('kept', HELD, { finalizers: ['example.com/keep'] }));
  await api.delete(`${NAMESPACES}/${api.namespace}`, undefined, { unrecorded: true });
}

/**
 * Removes the conditions of a Namespace before the comparison. The namespace controller writes the conditions, and the
 * real test cluster does not run that controller.
 */
function withoutConditions(body: ApiObject): unknown {
  const { phase } = (body.status ?? {}) as { phase?: unknown };
  const {
    resourceVersion: _,
    managedFields: _fields,
    ...metadata
  } = {
    managedFields: undefined,
    ...body.metadata,
  };
  return { ...body, metadata, status: { phase } };
}

export const namespaceCases: readonly Case[] = about('namespace', [
  conform('get, create and patch of an existing namespace', '200 409 200', async (api) => {
    const path = `${NAMESPACES}/${api.namespace}`;
    await api.get(path);
    await api.post(NAMESPACES, namespaceObject(api.namespace));
    await api.mergePatch(path, { metadata: { labels: { part: 'x' } } });
  }),
  conform('create and delete', '201 200', async (api) => {
    const name = `${api.namespace}-more`;
    await api.post(NAMESPACES, namespaceObject(name));
    const { body } = await api.delete(`${NAMESPACES}/${name}`, undefined, {
      compare: withoutConditions,
    });
    const finalized = { ...body, spec: { finalizers: [] } };
    await api.put(`${NAMESPACES}/${name}/finalize`, finalized, { unrecorded: true });
  }),
  conform('invalid names', '422 422 422 422', async (api) => {
    await api.post(NAMESPACES, namespaceObject('Upper'));
    await api.post(NAMESPACES, namespaceObject('a.b'));
    await api.post(NAMESPACES, namespaceObject('x'.repeat(64)));
    await api.post(NAMESPACES, namespaceObject(''));
  }),
  conform('dryRun', '201 404 200 201', async (api) => {
    const name = `${api.namespace}-more`;
    await api.post(`${NAMESPACES}?dryRun=All`, namespaceObject(name));
    await api.get(`${NAMESPACES}/${name}`);
    await api.delete(`${NAMESPACES}/${api.namespace}?dryRun=All`);
    await api.post('leases', lease('a'));
  }),
  // Unlike a Lease, a namespace is not created by PUT.
  conform('requests for a missing namespace', '404 404 404 404', async (api) => {
    const path = `${NAMESPACES}/does-not-exist`;
    await api.get(path);
    await api.delete(path);
    await api.mergePatch(path, { metadata: { labels: { a: 'b' } } });
    await api.put(path, namespaceObject('does-not-exist'));
  }),
  conform('by selectors', '200 200 200', async (api) => {
    const name = encodeURIComponent(`metadata.name=${api.namespace}`);
    await api.get(`${NAMESPACES}?fieldSelector=${name}`);
    await api.get(`${NAMESPACES}?fieldSelector=${name}%2Cstatus.phase%3DActive`);
    const label = encodeURIComponent(`kubernetes.io/metadata.name=${api.namespace}`);
    await api.get(`${NAMESPACES}?labelSelector=${label}`);
  }),
  conform('as Table', '200', async (api) => {
    const accept = 'application/json;as=Table;v=v1;g=meta.k8s.io';
    await api.get(`${NAMESPACES}/${api.namespace}`, { headers: { accept } });
  }),
  // In a terminating namespace, new Leases cannot be created, but existing ones can still be renewed and deleted.
  conform('terminating', '201 201 200 403 403 403 200 403 200', async (api) => {
    await api.post('leases', lease('a', HELD));
    await terminate(api);
    await api.get(`${NAMESPACES}/${api.namespace}`, { compare: withoutConditions });
    await api.post('leases', lease('b', HELD));
    await api.post('configmaps', configMap('b'));
    await api.post('leases?dryRun=All', lease('b', HELD));
    const patch = { spec: { leaseTransitions: 1 } };
    await api.mergePatch('leases/kept', patch, { compare: ({ spec }) => spec });
    await api.put('leases/c', lease('c', HELD));
    await api.delete(`${NAMESPACES}/${api.namespace}`, undefined, { compare: withoutConditions });
  }),
]);
