import { expect, it } from 'vitest';
import { asLease } from '../../../src/kube/lease/lease-shape.ts';
import { mayRunIn } from '../../../src/protocol/death-proof.ts';
import type { Lease } from '../../../src/protocol/lease.ts';
import { held, pod, proof, proofOfTerm, restarted, session } from './operator-fixtures.ts';

const SESSION = session('11:00:00.500000');

function without(lease: Lease, part: 'metadata' | 'spec', field: string): Lease {
  return { ...lease, [part]: { ...lease[part], [field]: undefined } };
}

it.each([
  ['metadata', 'ownerReferences'],
  ['spec', 'renewTime'],
] as const)('a session without %s.%s is not proven dead', (part, field) => {
  expect(proof(pod(), SESSION)).toBeDefined();
  expect(proof(pod(), without(SESSION, part, field))).toBeUndefined();
});

it.each(['holderIdentity', 'renewTime'])('a leader without spec.%s is not proven dead', (field) => {
  expect(proofOfTerm(held())).toBeDefined();
  expect(proofOfTerm(without(held(), 'spec', field))).toBeUndefined();
});

it('a session without spec.renewTime may run in a restarted container', () => {
  expect(mayRunIn(restarted, SESSION)).toBe(false);
  expect(mayRunIn(restarted, without(SESSION, 'spec', 'renewTime'))).toBe(true);
});

it.each([
  ['resourceVersion', undefined],
  ['resourceVersion', '0x10'],
  ['namespace', 1],
  ['creationTimestamp', 1],
])('a response whose %s is %j is not accepted as a Lease', (field, value) => {
  const metadata = { name: 'x', uid: 'u', resourceVersion: '1', [field]: value };
  expect(() => asLease({ metadata })).toThrow(`its ${field} is not`);
});
