import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { leaderLabelValue } from '../../../src/protocol/lease-name.ts';
import { holderPatterns } from '../../../src/operator/proofs/holder-identity.ts';
import {
  planLabels,
  podOfLeader,
  type LabeledElection,
} from '../../../src/operator/controllers/leader-labels/leader-label-controller.ts';
import type { ObservedPod } from '../../../src/protocol/observed-pod.ts';
import { forAll } from '../fuzz/budget.ts';
import { known, pod as podOf } from './operator-fixtures.ts';

function pod(name: string, label?: string, isOurs = true): ObservedPod {
  const manager = isOurs ? 'leasehold-operator' : 'kubectl';
  const fieldsV1 = { 'f:metadata': { 'f:labels': { 'f:leasehold.dev/leader': {} } } };
  const labels = label === undefined ? {} : { 'leasehold.dev/leader': label };
  return podOf({ metadata: { name, uid: name, labels, managedFields: [{ manager, fieldsV1 }] } });
}

/** Applies all changes that `planLabels()` returns. Returns the resulting leader label of each Pod, by Pod name. */
function labelsAfterPlan(
  elections: readonly LabeledElection[],
  pods: readonly ObservedPod[],
): Map<string, string> {
  const labels = new Map<string, string>();
  for (const { name, leads } of pods) if (leads) labels.set(name, leads.value);
  const { set, remove } = planLabels(elections, pods);
  for (const { pod: of, value } of set) labels.set(of.name, value);
  for (const { pod: of } of remove) labels.delete(of.name);
  return labels;
}

describe('planLabels', () => {
  it('given a Pod that leads two elections, keeps the current label, or else picks the alphabetically first election', () => {
    const [none, second] = [pod('a'), pod('a', 'y')];
    const led = (leader: ObservedPod): LabeledElection[] => [
      { value: 'y', leader },
      { value: 'x', leader },
    ];
    expect(planLabels(led(none), [none]).set).toEqual([{ pod: none, value: 'x' }]);
    expect(planLabels(led(second), [second])).toEqual({ set: [], remove: [] });
    const before = pod('b', 'x');
    const { remove } = planLabels(led(second), [second, before]);
    // A Pod can have only one leader label, and the leader of election `x` already has the label `y`. So Pod `b` loses
    // the label `x`, and no Pod receives that label.
    expect(remove).toEqual([{ pod: before, value: 'x', successor: undefined }]);
  });

  it("labels the leaders' Pods and no others, from any initial labels", async () => {
    const names = ['a', 'b', 'c'];
    const values = ['x', 'y'];
    const world = fc.record({
      leaders: fc.array(fc.option(fc.constantFrom(...names)), { minLength: 2, maxLength: 2 }),
      labels: fc.array(
        fc.record({
          value: fc.option(fc.constantFrom(...values, 'other'), { nil: undefined }),
          isOurs: fc.boolean(),
        }),
        { minLength: 3, maxLength: 3 },
      ),
    });
    await forAll(100, [world], ({ leaders, labels }) => {
      const pods = labels.map(({ value, isOurs }, at) => pod(names[at] ?? '', value, isOurs));
      const elections = values.map((value, at) => ({
        value,
        leader: pods.find(({ name }) => name === leaders[at]),
      }));
      const after = labelsAfterPlan(elections, pods);
      for (const [name, value] of after) {
        const election = elections.find((one) => one.value === value);
        // A Pod may keep a leader label in two cases. Either the Pod leads that election, or the election is unknown
        // and the operator did not write the label.
        if (election) expect(election.leader?.name).toBe(name);
        else expect(pods.find((one) => one.name === name)?.leads?.isOurs).toBe(false);
      }
      for (const { leader } of elections) {
        if (leader) expect(values).toContain(after.get(leader.name));
      }
      const next = pods.map(({ name, leads }) => pod(name, after.get(name), leads?.isOurs));
      const same = elections.map(({ value, leader }) => {
        return { value, leader: next.find(({ name }) => name === leader?.name) };
      });
      expect(planLabels(same, next)).toEqual({ set: [], remove: [] });
      for (const { value, successor } of planLabels(elections, pods).remove) {
        if (successor) expect(after.get(successor.name)).toBe(value);
      }
    });
  });
});

describe('podOfLeader', () => {
  const twin = (uid: string): ObservedPod => ({ ...pod('x'), name: uid, uid, hostname: 'web' });

  it('finds the Pod by holderIdentity, and uses the holder-principal annotation if several Pods match', () => {
    const patterns = holderPatterns();
    const find = (identity: string, principal?: string): string | undefined =>
      podOfLeader(identity, principal, known(twin('a'), twin('b'), pod('c')), patterns)?.uid;
    expect(find('c_1f9a3c21')).toBe('c');
    expect(find('web_1f9a3c21')).toBeUndefined();
    expect(find('web_1f9a3c21', 'pod:b')).toBe('b');
    // The identity matches only Pod `c`. The principal annotation `pod:b`, left by a previous leader, is ignored.
    expect(find('c_1f9a3c21', 'pod:b')).toBe('c');
    expect(find('node-1')).toBeUndefined();
    expect(find('somebody-else')).toBeUndefined();
    expect(find('')).toBeUndefined();
  });
});

describe('the value of the leader label', () => {
  it('is the Lease name, or a prefix and a hash if the name is too long', () => {
    expect(leaderLabelValue('web')).toBe('web');
    expect(leaderLabelValue('a'.repeat(63))).toBe('a'.repeat(63));
    const long = leaderLabelValue(`${'a'.repeat(45)}.${'b'.repeat(40)}`);
    expect(long).toMatch(/^a{45}-[0-9a-f]{16}$/);
  });
});
