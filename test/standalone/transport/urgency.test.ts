import { expect, it } from 'vitest';
import { ABORTABLE, UNLIMITED, Urgency } from '../../../src/kube/transport/urgency.ts';

it('takes the deadline and the priority from the next caller, and follows the callers as they leave', () => {
  const calls = [{ dueAt: 900, isFollowUp: true }, { dueAt: 500 }, { isUnlimited: true }];
  const urgency = new Urgency(() => calls);
  const read = () => [urgency.dueAt, urgency.earliestDueAt, urgency.isFollowUp, urgency.canWait];
  expect(read()).toEqual([900, 500, true, false]);
  calls.shift();
  expect(read()).toEqual([500, 500, false, false]);
  calls.shift();
  expect(read()).toEqual([Infinity, Infinity, false, true]);
});

it('a combination can wait only while all of its parts can', () => {
  let isOpen = true;
  const parts = [UNLIMITED, Urgency.unlimitedWhile(() => isOpen)];
  const urgency = Urgency.combine(() => parts);
  expect(urgency.canWait).toBe(true);
  isOpen = false;
  expect(urgency.canWait).toBe(false);
  isOpen = true;
  parts.push(ABORTABLE);
  expect(urgency.canWait).toBe(false);
});
