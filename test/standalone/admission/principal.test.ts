import { describe, expect, test } from 'vitest';
import {
  guardRequiresEmpty,
  isTemporaryGuardDenial,
  Principal,
} from '../../../src/kube/principal.ts';

const denied =
  "leases.coordination.k8s.io \"x\" is forbidden: ValidatingAdmissionPolicy 'leasehold-guard' with binding 'leasehold-guard-namespace' denied request: ";

describe('the principal (the caller identity that the guard policy expects in a Lease)', () => {
  test('is derived from the Pod UID, or else read from the denial message of the guard policy', () => {
    expect(new Principal('1-2').value).toBe('pod:1-2');
    const principal = new Principal();
    expect(principal.value).toBeUndefined();
    const refusal = `${denied}leasehold-guard/principal: the annotation leasehold.dev/holder-principal must be user:alice%20smith`;
    expect(principal.learn(refusal)).toBe(true);
    expect(principal.value).toBe('user:alice%20smith');
    expect(principal.learn(refusal)).toBe(false);
  });

  test.each(['', 'forbidden: must be user:x', `${denied}leasehold-guard/clock: pod:1`])(
    'is not learned from the message %j',
    (message) => {
      expect(new Principal().learn(message)).toBe(false);
    },
  );
});

test('denials by the guard rules "held" and "settle" are temporary, and other denials are permanent', () => {
  expect(isTemporaryGuardDenial(`${denied}leasehold-guard/held: held by x`)).toBe(true);
  expect(isTemporaryGuardDenial(`${denied}leasehold-guard/settle: the session x`)).toBe(true);
  expect(isTemporaryGuardDenial(`${denied}leasehold-guard/principal: x`)).toBe(false);
  expect(isTemporaryGuardDenial('leases is forbidden: User "x" cannot update')).toBe(false);
});

test('a denial by the guard rule "delete" tells the client to remove the lock\'s entries before deleting the Lease', () => {
  expect(guardRequiresEmpty(`${denied}leasehold-guard/delete: held by others`)).toBe(true);
  expect(guardRequiresEmpty(`${denied}leasehold-guard/held: held by x`)).toBe(false);
});
