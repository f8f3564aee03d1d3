import { describe, expect, test } from 'vitest';
import {
  guardRequiresEmpty,
  isTemporaryGuardDenial,
  Principal,
} from '../../../src/kube/principal.ts';

const denied =
  "leases.coordination.k8s.io \"x\" is forbidden: ValidatingAdmissionPolicy 'leasehold-guard' with binding 'leasehold-guard-namespace' denied request: ";

describe('the principal', () => {
  test('is known for a Pod, and otherwise learned once from a rejection by the guard', () => {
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

test('only the guard rejections held and settle are temporary', () => {
  expect(isTemporaryGuardDenial(`${denied}leasehold-guard/held: held by x`)).toBe(true);
  expect(isTemporaryGuardDenial(`${denied}leasehold-guard/settle: the session x`)).toBe(true);
  expect(isTemporaryGuardDenial(`${denied}leasehold-guard/principal: x`)).toBe(false);
  expect(isTemporaryGuardDenial('leases is forbidden: User "x" cannot update')).toBe(false);
});

test('recognizes the guard rejection that requires emptying a record before deleting it', () => {
  expect(guardRequiresEmpty(`${denied}leasehold-guard/delete: held by others`)).toBe(true);
  expect(guardRequiresEmpty(`${denied}leasehold-guard/held: held by x`)).toBe(false);
});
