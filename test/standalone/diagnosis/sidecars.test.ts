import { expect, test } from 'vitest';
import { checkSidecars } from '../../../src/admin/commands/doctor/check-sidecars.ts';
import type { Requests } from '../../../src/kube/transport/requests.ts';

const MAIN = { name: 'main', image: 'shop' };

function pod(name: string, spec: object = {}, metadata: object = {}, status: object = {}): object {
  return {
    metadata: { name, namespace: 'shop', uid: name, ...metadata },
    spec: { containers: [MAIN], ...spec },
    status,
  };
}

function check(items: readonly object[], minor = 33) {
  const body = { metadata: { resourceVersion: '1' }, items };
  const request = () => Promise.resolve({ kind: 'done', status: 200, body });
  return checkSidecars({ request } as unknown as Requests, undefined, minor);
}

test('doctor names one labelled Pod without a sidecar for each workload', async () => {
  const ownerReferences = [{ uid: 'replica-set', controller: true }];
  const replicas = ['web-1', 'web-2'].map((name) => pod(name, {}, { ownerReferences }));
  expect((await check([...replicas, pod('alone')])).map(({ message }) => message)).toEqual([
    'namespace shop: Pod web-1 and 1 more: the label leasehold.dev/sidecar=true has added no sidecar',
    'namespace shop: Pod alone: the label leasehold.dev/sidecar=true has added no sidecar',
  ]);
});

test.each([
  [35, /^add the sidecar .* injection needs Kubernetes 1\.36$/],
  [
    36,
    /^set the chart value sidecar\.injection\.enabled=true.* replace the Pod; or add the sidecar/,
  ],
])('on Kubernetes 1.%i, doctor advises only what can add the sidecar', async (minor, remedy) => {
  expect((await check([pod('web')], minor))[0]?.remedy).toMatch(remedy);
});

test.each([
  ['has the sidecar', pod('a', { initContainers: [{ name: 'leasehold' }] })],
  [
    'runs its image under another name',
    pod('a', { containers: [MAIN, { name: 'locks', image: 'leasehold:1', args: ['sidecar'] }] }),
  ],
  [
    'runs its command in another image',
    pod('a', { containers: [{ ...MAIN, command: ['npx', 'leasehold'], args: ['sidecar'] }] }),
  ],
  ['has finished', pod('a', {}, {}, { phase: 'Succeeded' })],
  ['is terminating', pod('a', {}, { deletionTimestamp: '2027-01-01T00:00:00Z' })],
])('doctor does not report a labelled Pod that %s', async (_, one) => {
  expect(await check([one])).toEqual([]);
});
