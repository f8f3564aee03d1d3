import { expect, it } from 'vitest';
import { podLifecycle } from '../../../src/protocol/pod-lock/pod-end.ts';
import { ended, running } from '../operator/operator-fixtures.ts';

/** The end of a failed Pod whose second container appears only in the status. */
function endWith(state: object): string | undefined {
  const fieldsV1 = { 'f:status': { 'f:phase': {}, 'f:containerStatuses': {} } };
  const containerStatuses = [
    { name: 'main', state: ended() },
    { name: 'removed', state },
  ];
  return podLifecycle(
    { managedFields: [{ manager: 'kubelet', fieldsV1 }] },
    { nodeName: 'node', containers: [{ name: 'main' }] },
    { phase: 'Failed', containerStatuses },
  ).end;
}

it('the end of a Pod is proven only after a container that was removed from its spec has exited', () => {
  expect(endWith(running('10:00:00'))).toBe('unproven');
  expect(endWith(ended())).toBe('proven');
});
