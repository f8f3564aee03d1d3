/** Each kind of write that the operator sends to Leases, under the chart's policies. A test fails on any denial. */
import { randomUUID } from 'node:crypto';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { formatEntry } from '../../../../src/protocol/entry.ts';
import { ROLE_LABEL, type Lease } from '../../../../src/protocol/lease.ts';
import { HOLDER_PREFIX, NEVER_EXPIRES } from '../../../../src/protocol/record.ts';
import { newSessionLease } from '../../../../src/protocol/session-lease.ts';
import { podOf } from '../../../../harness/cluster/application.ts';
import { Guarded } from '../../../../harness/cluster/guarded.ts';
import { leasePath, readLease } from '../../../../harness/cluster/helpers.ts';
import { PolicyDenials } from '../../../../harness/cluster/policy-denials.ts';
import { chart } from '../../../../harness/helm/helm.ts';
import { eventually, type Program } from '../../../../harness/process/program.ts';
import { reportEnd } from '../../../integration/support/kubelet.ts';
import { ChartCluster } from '../installed.ts';
import { gatesOf, namespaceForPods, newPod, podsPath, type Pod } from '../pod-locks/pods.ts';
import { DISABLED, ENABLED, election, now, type Labels } from './objects.ts';

/** No name is the default, so that the policy must derive the operator's user from the values. */
const [HOME, ACCOUNT] = ['platform', 'robot'];
const VALUES = {
  fullnameOverride: 'renamed',
  namespaceOverride: HOME,
  guard: { enabled: true },
  operator: {
    serviceAccount: { name: ACCOUNT },
    holderPatterns: ['^(?<pod>[a-z0-9-]+)/(?<unique>[0-9a-f]+)$'],
  },
};
/** A Lease of this duration has soon missed a renewal. */
const SHORT_SECONDS = 3;

interface OperatorUnderTest {
  start(args: readonly string[], environment: { KUBECONFIG: string }): Program;
}

let site: ChartCluster;

export function testWritesOf(operator: OperatorUnderTest): void {
  let denials: PolicyDenials;

  beforeAll(async () => {
    site = await ChartCluster.open();
    const { cluster } = site;
    await cluster.createNamespace(HOME);
    const values = Object.entries(VALUES).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
    await site.helm('install', 'locks', chart, ...values.flatMap((one) => ['--set-json', one]));
    const { token, kubeconfig } = await podOf(cluster, HOME, 'operator-0', ACCOUNT);
    await site.denials.untilEnforced('default', token);
    denials = new PolicyDenials(cluster, /^renamed-operator/);
    await denials.accept();
    const args = await site.operatorArgs(HOME, 'renamed-operator');
    const program = operator.start(args, { KUBECONFIG: kubeconfig });
    const [, port = ''] = await program.printed(/"event":"started","port":(\d+)/);
    await eventually('readiness', async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok);
    await eventually('a leader', () => holderOf(HOME, 'leasehold-operator'));
    return async () => {
      await program.end();
      await site[Symbol.asyncDispose]();
    };
  });

  afterEach(() => denials.check());

  describe.each(['without', 'under'])('%s the guard, the operator', (guard) => {
    const newNamespace = async (): Promise<string> => {
      const namespace = await namespaceForPods(site.cluster);
      if (guard === 'under') await Guarded.enforce(site.cluster, namespace);
      return namespace;
    };

    test('revokes the session of a terminated container, and deletes its lock', async () => {
      const namespace = await newNamespace();
      await createHeldLock(namespace, await createPod(namespace), 600);
      await endContainer(namespace);
      await untilLockIsFreed(namespace);
    });

    test('passes a Pod lock on, and deletes it after the last Pod', async () => {
      const namespace = await newNamespace();
      for (const pod of [await queuePod(namespace), await queuePod(namespace)]) {
        await untilUngated(namespace, pod);
        await site.cluster.expect('DELETE', podsPath(namespace, pod));
      }
      await untilDeleted(namespace, 'database');
    });

    test("releases leasehold's election, which has no label", async () => {
      const namespace = await newNamespace();
      await create(namespace, election('own', { podUid: await createPod(namespace) }));
      await endContainer(namespace);
      await untilVacant(namespace, 'own');
    });

    test('ends the session and the term of a lost node', async () => {
      const namespace = await newNamespace();
      const podUid = await createPod(namespace);
      await createHeldLock(namespace, podUid, SHORT_SECONDS);
      await create(namespace, election('own', { podUid, seconds: SHORT_SECONDS }));
      await loseNode(namespace);
      await untilVacant(namespace, 'own');
      await untilLockIsFreed(namespace);
    });
  });

  describe("with another library's elections, the operator", () => {
    test.each<[string, Labels, Labels, Labels]>([
      ['the Lease', {}, ENABLED, {}],
      ['the namespace', ENABLED, {}, DISABLED],
      ['the Lease, despite its namespace', DISABLED, ENABLED, {}],
    ])('releases only what is opted in by %s', async (_, ofNamespace, optedIn, optedOut) => {
      const namespace = await namespaceForPods(site.cluster);
      const metadata = { labels: ofNamespace };
      await site.cluster.expect('PATCH', `/api/v1/namespaces/${namespace}`, { metadata });
      await createPod(namespace);
      const holder = `${namespace}_${randomUUID()}`;
      await create(namespace, election('kept', { labels: optedOut, holder }));
      await create(namespace, election('opted-in', { labels: optedIn, holder }));
      await create(
        namespace,
        election('patterned', { labels: optedIn, holder: `${namespace}/0a1b2c3d4e5f` }),
      );
      await endContainer(namespace);
      await untilVacant(namespace, 'opted-in');
      await untilVacant(namespace, 'patterned');
      expect(await holderOf(namespace, 'kept')).toBe(holder);
    });
  });

  test('the operator serves the Pods of a lock that has lost its role label', async () => {
    const namespace = await namespaceForPods(site.cluster);
    const [first, second] = [await queuePod(namespace), await queuePod(namespace)];
    const metadata = { labels: { [ROLE_LABEL]: null } };
    await site.cluster.expect('PATCH', leasePath(namespace, 'database'), { metadata });
    await site.cluster.expect('DELETE', podsPath(namespace, first));
    await untilUngated(namespace, second);
  });
}

function create(namespace: string, lease: Lease): Promise<Lease> {
  return site.cluster.expect('POST', leasePath(namespace), lease);
}

/**
 * Creates a Pod, and returns its uid. The Pod has the name of its namespace, because the operator ignores an
 * identity that also matches a Pod elsewhere.
 */
async function createPod(namespace: string): Promise<string> {
  const pod = newPod({
    labels: {},
    gates: [],
    metadata: { name: namespace },
    spec: { nodeName: `node-${namespace}` },
  });
  const path = podsPath(namespace);
  return (await site.cluster.expect<{ metadata: { uid: string } }>('POST', path, pod)).metadata.uid;
}

/** Creates the session `session` of that Pod, and the lock `database` that it holds. Nothing renews the session. */
async function createHeldLock(namespace: string, uid: string, ttl: number): Promise<void> {
  const owner = { apiVersion: 'v1', kind: 'Pod', name: namespace, uid };
  const [name, principal] = ['session', `pod:${uid}`];
  const options = { name, namespace, identity: namespace, ttl, now: now(), owner, principal };
  const { metadata } = await create(namespace, newSessionLease({ ...options, container: 'main' }));
  const entry = formatEntry({
    session: name,
    sessionUid: metadata.uid ?? '',
    ttl,
    mode: 'exclusive',
    data: undefined,
    principal,
    since: now(),
  });
  await create(namespace, {
    metadata: {
      name: 'database',
      labels: { [ROLE_LABEL]: 'lock' },
      annotations: { [`${HOLDER_PREFIX}a-1`]: entry },
    },
    spec: { holderIdentity: name, leaseDurationSeconds: NEVER_EXPIRES, renewTime: now() },
  });
}

/** Kubernetes records times in seconds, and a termination proves a death only if it is later than the last renewal. */
async function endContainer(namespace: string): Promise<void> {
  await untilElapsed(1);
  await reportEnd(site.cluster, namespace, namespace);
}

/** Writes what Kubernetes and an administrator write for a node that is powered off. */
async function loseNode(namespace: string): Promise<void> {
  const { cluster } = site;
  const taints = [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }];
  await cluster.expect('POST', '/api/v1/nodes', {
    metadata: { name: `node-${namespace}` },
    spec: { taints },
    status: { conditions: [{ type: 'Ready', status: 'Unknown' }] },
  });
  await untilElapsed(SHORT_SECONDS + 1);
  const conditions = [
    { type: 'ContainersReady', status: 'True' },
    { type: 'Ready', status: 'False', lastTransitionTime: new Date().toISOString() },
  ];
  const path = podsPath(namespace, namespace);
  await cluster.expect('PATCH', `${path}/status`, { status: { phase: 'Running', conditions } });
  await cluster.expect('DELETE', path);
}

/** Creates a Pod that requests the lock `database`, and returns its name when the lock has its entry. */
async function queuePod(namespace: string): Promise<string> {
  const { name } = (await site.cluster.expect<Pod>('POST', podsPath(namespace), newPod())).metadata;
  await eventually('the entry of the Pod', async () => {
    const lease = await readLease(site.cluster, namespace, 'database');
    return Object.values(lease?.metadata.annotations ?? {}).some((entry) => entry.includes(name));
  });
  return name;
}

async function holderOf(namespace: string, name: string): Promise<string | undefined> {
  const { spec } = await site.cluster.expect<Lease>('GET', leasePath(namespace, name));
  return spec?.holderIdentity || undefined;
}

async function untilElapsed(seconds: number): Promise<void> {
  const end = Date.now() + seconds * 1_000;
  await eventually('a later second', () => Date.now() >= end);
}

async function untilUngated(namespace: string, name: string): Promise<void> {
  const read = (): Promise<Pod> => site.cluster.expect('GET', podsPath(namespace, name));
  await eventually(`the start of ${name}`, async () => gatesOf(await read()).length === 0);
}

async function untilVacant(namespace: string, name: string): Promise<void> {
  await eventually(`no holder of ${name}`, async () => !(await holderOf(namespace, name)));
}

async function untilDeleted(namespace: string, name: string): Promise<void> {
  await eventually(
    `no Lease ${name}`,
    async () => !(await readLease(site.cluster, namespace, name)),
  );
}

async function untilLockIsFreed(namespace: string): Promise<void> {
  await untilVacant(namespace, 'session');
  await untilDeleted(namespace, 'database');
}
