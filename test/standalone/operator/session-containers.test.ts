import { describe, expect, it } from 'vitest';
import { observedPod } from '../../../src/protocol/observed-pod.ts';
import { mayRunIn } from '../../../src/protocol/death-proof.ts';
import { leaseOnNode } from '../../../src/operator/proofs/node-shutdown.ts';
import { newSessionLease } from '../../../src/protocol/session-lease.ts';
import { must } from '../support/world/helpers.ts';

const RENEWED = '2026-01-01T00:10:00.000000Z';
const owner = { apiVersion: 'v1', kind: 'Pod', name: 'worker', uid: 'uid' };
const session = newSessionLease({
  name: 'worker-0a1b2c3d',
  namespace: 'shop',
  identity: 'worker',
  ttl: 300,
  now: RENEWED,
  owner,
  container: undefined,
});

/** A Pod whose containers have run since these minutes. */
function podRunningSince(...minutes: string[]) {
  const containerStatuses = minutes.map((minute, index) => ({
    name: `c${index}`,
    state: { running: { startedAt: `2026-01-01T00:${minute}:00Z` } },
  }));
  return must(
    observedPod({
      metadata: { name: 'worker', namespace: 'shop', uid: 'uid' },
      spec: { nodeName: 'node', containers: containerStatuses.map(({ name }) => ({ name })) },
      status: { containerStatuses },
    }),
  );
}

describe('a session that names no container', () => {
  it('may run in any container that started before its last renewal', () => {
    expect(mayRunIn(podRunningSince('20', '05'), session)).toBe(true);
  });

  it('does not run in a Pod whose containers have all started since', () => {
    expect(mayRunIn(podRunningSince('20', '15'), session)).toBe(false);
  });
});

it('a session on a lost node still gets a proof after it has expired', () => {
  const managedFields = [{ time: RENEWED, fieldsV1: { 'f:spec': { 'f:renewTime': {} } } }];
  const stored = { ...session, metadata: { ...session.metadata, managedFields } };
  const pods = new Map([['uid', podRunningSince('05')]]);
  const after = (ms: number) => leaseOnNode(stored, pods, Date.parse(RENEWED) + ms);
  expect(after(299_000)).toMatchObject({ isSilent: true, isExpired: false });
  expect(after(300_000)).toMatchObject({ isSilent: true, isExpired: true });
});
