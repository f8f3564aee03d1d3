import type { RecordingClient } from './recording-client.ts';

/**
 * Any API object, list or Status, as JSON. The type declares only the fields that the test cases read. The other fields
 * need no types, because responses are compared as a whole.
 */
export interface ApiObject {
  readonly [key: string]: unknown;
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly continue?: string;
    readonly finalizers?: readonly string[];
  };
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * A fixed timestamp in the past. The comparison masks only recent timestamps, so this timestamp is compared exactly.
 */
export const RENEWED = '2024-05-06T07:08:09.123456Z';
export const RENEWED_LATER = '2024-05-06T07:08:10.000001Z';

export function lease(name: string, spec?: Fields, metadata: Fields = {}): Fields {
  return {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name, ...metadata },
    ...(spec && { spec }),
  };
}

/** The spec that client-go writes when it becomes the leader. */
export const HELD = {
  holderIdentity: 'me',
  leaseDurationSeconds: 15,
  acquireTime: RENEWED,
  renewTime: RENEWED,
  leaseTransitions: 0,
} as const;

export function configMap(name: string, data: Fields = {}, metadata: Fields = {}): Fields {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, ...metadata }, data };
}

export function namespaceObject(name: string): Fields {
  return { apiVersion: 'v1', kind: 'Namespace', metadata: { name } };
}

/**
 * Waits until the API server's watch cache has seen the client's earlier writes. Reads with `resourceVersion=0` come
 * from that cache, which may lag. A consistent list request makes the cache catch up.
 */
export async function seenByCache(api: RecordingClient): Promise<void> {
  await api.get('leases', { unrecorded: true });
}

/** Creates the Lease `a` as a lock with one waiter, and returns the response body. */
export async function createLock(api: RecordingClient): Promise<ApiObject> {
  const metadata = { labels: { role: 'lock' }, annotations: { 'queue/1': 'one' } };
  return (await api.post('leases', lease('a', HELD, metadata))).body;
}

/** A resourceVersion that is higher than any that a test server will reach. */
export const FUTURE_VERSION = '9000000000000000000';
/** A uid that no object has. */
export const UNKNOWN_UID = '11111111-2222-4333-8444-555555555555';

/** A `managedFields` entry forged by a client. */
export const FORGED = {
  manager: 'forged',
  operation: 'Update',
  apiVersion: 'coordination.k8s.io/v1',
  time: '2020-01-01T00:00:00Z',
  fieldsType: 'FieldsV1',
  fieldsV1: { 'f:spec': { 'f:renewTime': {} } },
};
