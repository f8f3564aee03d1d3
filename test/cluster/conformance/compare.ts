import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import { isBefore } from '../../../harness/cluster/version.ts';
import type { Case } from './case.ts';
import { DIFFERENCES, type Difference } from './differences.ts';
import { normalise, type Step } from './transcript.ts';
import type { ApiServer } from '../../../src/testing/index.ts';
import type { ClusterAccess } from '../../../harness/cluster/access.ts';
import { ApiClient } from '../../../harness/cluster/client.ts';
import { RecordingClient } from './recording-client.ts';
import type { ApiObject } from './objects.ts';

/**
 * A random id that makes the namespace names of this test run unique. Both servers use the same namespace names,
 * because the names appear in the compared error messages.
 */
const run = randomUUID().slice(0, 8);
let count = 0;
/** The storage backend of the real server, such as `kine`. The default is the newest etcd. */
const storage = process.env.LEASEHOLD_TEST_STORAGE;

/**
 * Runs a case on both servers, and fails if their responses differ. The check is inverted for a case that `DIFFERENCES`
 * lists for this Kubernetes version: those responses must differ.
 */
export async function compare(
  conformance: Case,
  version: string,
  real: Server,
  embedded: Server,
): Promise<void> {
  const comparison = compareResponses(conformance, real, embedded);
  await (differenceOf(conformance, version) ? expect(comparison).rejects.toThrow() : comparison);
}

async function compareResponses(conformance: Case, real: Server, embedded: Server): Promise<void> {
  count += 1;
  const namespace = `conformance-${run}-${count}`;
  const [expected, found] = await Promise.all([
    real.run(conformance, namespace),
    embedded.run(conformance, namespace),
  ]);
  expect(expected.map(({ status }) => status).join(' ')).toBe(conformance.statuses);
  expect(normalise(found)).toEqual(normalise(expected));
}

/**
 * Builds the rows for `it.each`. If a case has a known difference in this Kubernetes version, the test title describes
 * the difference.
 */
export function named(
  cases: readonly Case[],
  version: string,
): (readonly [name: string, conformance: Case])[] {
  return cases.map((conformance) => {
    const difference = differenceOf(conformance, version);
    return [
      conformance.name + (difference ? ` (differs: ${difference.because})` : ''),
      conformance,
    ];
  });
}

function differenceOf({ name }: Case, version: string): Difference | undefined {
  return DIFFERENCES.find(
    (difference) =>
      difference.cases.includes(name) &&
      (difference.before === undefined || isBefore(version, difference.before)) &&
      (difference.since === undefined || !isBefore(version, difference.since)) &&
      !version.startsWith(`${String(difference.except)}.`) &&
      (difference.storage === undefined || difference.storage === storage),
  );
}

/** One of the two servers that are compared. */
export class Server {
  readonly #client: ApiClient;
  readonly #removeNamespace: (name: string) => Promise<unknown>;

  private constructor(client: ApiClient, removeNamespace: (name: string) => Promise<unknown>) {
    this.#client = client;
    this.#removeNamespace = removeNamespace;
  }

  static real(cluster: ClusterAccess): Server {
    // The real test cluster has no namespace controller, so `deleteNamespace` also deletes the objects in the
    // namespace.
    return new Server(cluster, (name) => cluster.deleteNamespace(name));
  }

  static embedded({ url, ca, adminToken }: ApiServer): Server {
    const client = new ApiClient(url, ca, adminToken);
    return new Server(client, (name) => client.request('DELETE', `/api/v1/namespaces/${name}`));
  }

  /** Creates the given namespace, runs the case in it, and deletes the namespace again. */
  async run(conformance: Case, namespace: string): Promise<readonly Step[]> {
    const setup = new RecordingClient(this.#client, namespace);
    await setup.post('/api/v1/namespaces', { metadata: { name: namespace } });
    const recorder = new RecordingClient(this.#client, namespace);
    try {
      await conformance.run(recorder);
    } finally {
      recorder.close();
      await removeContents(setup);
      await this.#removeNamespace(namespace);
    }
    return recorder.steps;
  }

  close(): void {
    this.#client.closeConnections();
  }
}

/** Deletes the objects that would outlive the namespace in a cluster without a namespace controller. */
async function removeContents(api: RecordingClient): Promise<void> {
  const { body } = await api.get('leases');
  for (const { metadata } of body.items as ApiObject[]) {
    if (metadata.finalizers !== undefined) {
      await api.mergePatch(`leases/${metadata.name}`, { metadata: { finalizers: null } });
    }
  }
  await api.delete('services');
  await api.delete('events');
}
