import { about, type Case, conform } from '../case.ts';
import type { ApiResponse, RecordingClient } from '../recording-client.ts';
import { HELD, lease, RENEWED_LATER } from '../objects.ts';

/**
 * Sends a server-side apply request. The field manager becomes the owner of the fields in the request. If the request
 * omits a field that the manager owned before, the server removes that field.
 */
async function apply(
  api: RecordingClient,
  manager: string,
  body: unknown,
  query = '',
): Promise<ApiResponse> {
  const headers = { 'content-type': 'application/apply-patch+yaml' };
  return api.send('PATCH', `leases/a?fieldManager=${manager}${query}`, body, { headers });
}

function annotated(annotations: Readonly<Record<string, string>>, spec?: object): object {
  return lease('a', spec && { ...spec }, { annotations });
}

export const applyCases: readonly Case[] = about('apply', [
  conform('creates a missing object', '201 200', async (api) => {
    await apply(api, 'one', lease('a', HELD));
    await api.get('leases/a');
  }),
  conform('an identical apply keeps the resourceVersion', '201 200', async (api) => {
    await apply(api, 'one', lease('a', HELD));
    await apply(api, 'one', lease('a', HELD));
  }),
  conform('fields that are no longer sent are removed', '201 200', async (api) => {
    await apply(api, 'one', annotated({ a: '1', b: '2' }, HELD));
    await apply(api, 'one', annotated({ a: '1' }));
  }),
  conform('two managers share an object', '201 200 200', async (api) => {
    await apply(api, 'one', annotated({ a: '1' }));
    await apply(api, 'two', annotated({ b: '2' }));
    await apply(api, 'one', lease('a'));
  }),
  // Applying a field that another manager owns is a conflict unless `force` is set. Updates and other patches never get
  // such conflicts.
  conform('a conflict, without and with force', '201 409 200 200', async (api) => {
    await apply(api, 'one', lease('a', HELD));
    await apply(api, 'two', lease('a', { holderIdentity: 'you' }));
    await apply(api, 'two', lease('a', { holderIdentity: 'you' }), '&force=true');
    await api.get('leases/a');
  }),
  conform('a conflict with an update', '201 409 200', async (api) => {
    await api.post('leases', lease('a', HELD));
    await apply(api, 'one', lease('a', { renewTime: RENEWED_LATER }));
    await apply(api, 'one', lease('a', { renewTime: HELD.renewTime }));
  }),
  conform('an update takes ownership from the applying manager', '201 200 409', async (api) => {
    await apply(api, 'one', lease('a', HELD));
    await api.mergePatch('leases/a', { spec: { holderIdentity: 'you' } });
    await apply(api, 'one', lease('a', HELD));
  }),
  conform('without a field manager', '422', async (api) => {
    const headers = { 'content-type': 'application/apply-patch+yaml' };
    await api.send('PATCH', 'leases/a', lease('a'), { headers });
  }),
  conform('a mismatched name, and a missing kind', '400 400', async (api) => {
    await apply(api, 'one', lease('b'));
    await apply(api, 'one', { metadata: { name: 'a' } });
  }),
  conform('unknown fields', '500', (api) => apply(api, 'one', lease('a', { surprise: 1 }))),
  conform('a spec that is not valid', '422 500', async (api) => {
    await apply(api, 'one', lease('a', { leaseDurationSeconds: 0 }));
    await apply(api, 'one', lease('a', { renewTime: '2024-05-06T07:08:09.123Z' }));
  }),
  // Like PUT, server-side apply creates a missing Lease even if the request has a resourceVersion. Apply therefore
  // works as a compare-and-swap only while the Lease exists.
  conform('with a resourceVersion', '201 200 409 200', async (api) => {
    await apply(api, 'one', lease('a', HELD, { resourceVersion: '1' }));
    const { body } = await apply(api, 'one', lease('a', HELD));
    const { resourceVersion } = body.metadata;
    await apply(api, 'one', lease('a', HELD, { resourceVersion: '1' }));
    await apply(api, 'one', lease('a', { ...HELD, leaseTransitions: 1 }, { resourceVersion }));
  }),
  conform('dryRun', '201 404', async (api) => {
    await apply(api, 'one', lease('a', HELD), '&dryRun=All');
    await api.get('leases/a');
  }),
  conform('force in a non-apply patch', '201 422', async (api) => {
    await api.post('leases', lease('a'));
    await api.mergePatch('leases/a?force=true', {});
  }),
]);
