import { describe, expect, it } from 'vitest';
import { microTime } from '../../../src/protocol/lease.ts';
import { jobHolds, joinedLease } from '../../../src/protocol/pod-lock/job-hold.ts';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { obstacleOf } from '../../../src/protocol/pod-lock/plan/admission.ts';
import { isBehindOthers } from '../../../src/protocol/pod-lock/plan/blockers.ts';
import { plan } from '../../../src/protocol/pod-lock/plan/plan.ts';
import { parseRecord } from '../../../src/protocol/record.ts';
import { templateMetadata } from './job-lock-world.ts';
import { GATE } from './pod-lock-world.ts';
import { must } from '../support/world/helpers.ts';
import { contended } from '../support/world/locked.ts';
import { factsOf, NOW, summaryOf } from './pod-lock-facts.ts';

describe('a Job past its max-wait', () => {
  const due = (options: Record<string, string>) => ({
    options: { 'max-wait': '10s', ...options },
    job: {},
    ageSeconds: 15,
  });

  it('is kept from a read lock only if a live process waits to write', async () => {
    const { store } = await contended(1_000, { ask: { mode: 'shared' } });
    const record = parseRecord(must(store.peek('x')));
    const facts = { ...factsOf({ outside: { job: due({ mode: 'read' }) } }), record };
    const { pod } = must([...facts.waiting()][0]);
    expect(isBehindOthers(facts, pod, 0)).toBe(true);
    expect(
      isBehindOthers({ ...facts, isDeadProcess: ({ mode }) => mode === 'exclusive' }, pod, 0),
    ).toBe(false);
  });

  it.each([
    ['default', 'read-job cron-1'],
    ['other', 'fail-job job: held'],
  ])(
    'expects to replace a run of its CronJob only in its own namespace (%s)',
    (namespace, step) => {
      const one = { options: { permits: '5' }, job: 'unread' } as const;
      const holders = {
        a: one,
        b: one,
        c: one,
        d: one,
        'cron-1': { ...one, status: { namespace } },
      };
      const job = { ...due(one.options), job: { cronJob: { name: 'cron', uid: 'cron' } } };
      expect(summaryOf(plan(factsOf({ holders, queue: { job } })))).toEqual([step]);
    },
  );
});

it.each([
  ['outside', 'forbidden'],
  ['queue', undefined],
])('a denied access review blocks only a Pod that is not queued yet (%s)', (place, obstacle) => {
  const facts = factsOf({ holders: { a: {} }, [place]: { b: { admission: 'forbidden' } } });
  expect(obstacleOf(facts, must(facts.pods.get('b')))).toBe(obstacle);
});

it('a queued Pod leaves the queue when it joins the hold of its Job', () => {
  const first = { options: { scope: 'job' }, job: {} };
  const sibling = { ...first, status: { ownerJob: { name: 'first', uid: 'first' } } };
  const facts = factsOf({ holders: { first }, queue: { sibling } });
  const record = must(facts.record);
  const newcomers = [...facts.waiting()].map(({ pod, seen }) => ({
    pod,
    seen,
    session: must(facts.sessionOf(pod)),
  }));
  const lease = joinedLease(
    record,
    must(jobHolds(record)[0]),
    { ended: [], newcomers },
    microTime(NOW),
  );
  expect(parseRecord(lease)).toMatchObject({ holders: [{ fence: 1n }, { fence: 1n }], queue: [] });
});

it('a gated Pod is invalid until it gets the label or loses the gate', () => {
  const metadata = { namespace: 'default', name: 'a', uid: 'a' };
  const spec = { schedulingGates: [GATE] };
  expect(lockingPod({ metadata, spec })?.invalid).toContain('add the label, or remove the gate');
  for (const fixed of [{ metadata }, { metadata: { ...metadata, ...templateMetadata({}) }, spec }])
    expect(lockingPod(fixed)).toMatchObject({ invalid: undefined });
});

it('an object without a uid is not read as a Pod', () => {
  expect(lockingPod({ metadata: { namespace: 'default', name: 'a' } })).toBeUndefined();
});
