import { describe, expect, test } from 'vitest';
import type { Leasehold } from '../../../../src/index.ts';
import { useFixture } from '../../../support/fixture.ts';
import { eventually } from '../../../../harness/process/program.ts';
import { applicationRules } from '../../../../harness/cluster/application.ts';
import { client } from '../../../../harness/cluster/helpers.ts';
import { leadOnce } from '../../../../harness/util/lead-once.ts';

const USER = 'worker';

const fixture = useFixture();

/**
 * Starts one operation of each kind (lock, election, job and so on) that retries while the API server rejects its
 * requests. Returns one promise per operation, which resolves when the operation succeeds.
 */
function waits(leasehold: Leasehold): Promise<unknown>[] {
  const job = leasehold.job('job', { every: '1s', atMost: '1s' });
  return [
    leasehold.lock('lock').run(() => undefined),
    leadOnce(leasehold.election('election')),
    leasehold.election('election').observe().next(),
    new Promise((resolve, reject) => {
      job.run(resolve).catch(reject);
    }),
    leasehold.group('group').join(),
    leasehold.latch('open', { count: 1 }).wait(),
    leasehold.barrier('barrier', { parties: 1 }).arrive(),
    leasehold.counter('counter').add(1),
  ];
}

describe('a temporarily denied permission', () => {
  test('does not fail pending calls: they retry until the permission is granted again', async () => {
    const { cluster, namespace } = fixture();
    const kubeconfig = await fixture().user(USER, applicationRules());
    const { leasehold, events } = await client(cluster, namespace, { kubeconfig });
    await leasehold.latch('open', { count: 1 }).countDown();

    const bindings = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings`;
    await cluster.expect('DELETE', bindings);
    const isDenied = (): Promise<boolean> =>
      leasehold
        .election('none')
        .candidates()
        .then(() => false)
        .catch(() => true);
    while (!(await isDenied()));

    const waiting = Promise.all(waits(leasehold));
    const troubled = (): Set<string> =>
      new Set(events.flatMap((event) => (event.type === 'api-trouble' ? event.lease : [])));
    await eventually('an API error for every Lease', () => troubled().size >= 6);
    await cluster.grant(namespace, { kind: 'User', name: USER }, applicationRules());
    await waiting;
    for (const event of events) {
      if (event.type === 'api-trouble') expect(event.error).toContain('not permitted for now');
    }
    await leasehold.close();
  });
});
