import { expect, it } from 'vitest';
import { lockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { templateMetadata } from './job-lock-world.ts';

function podWith(options: Record<string, string>) {
  const metadata = { namespace: 'default', name: 'a', uid: 'a', ...templateMetadata(options) };
  const owner = { apiVersion: 'batch/v1', kind: 'Job', name: 'a', uid: 'job', controller: true };
  return lockingPod({ metadata: { ...metadata, ownerReferences: [owner] } });
}

it.each<[wrong: Record<string, string>, remedy: string, fixed: Record<string, string>]>([
  [{ scope: 'Job' }, 'use pod or job', { scope: 'job' }],
  [{ scope: 'job', until: 'ready' }, 'remove it, or remove', { until: 'ready' }],
  [{ scope: 'job', 'at-most': '1m' }, 'remove it, or remove', { scope: 'job' }],
  [{ 'max-wait': '10' }, 'use a duration', { 'max-wait': '10m' }],
  [
    { 'max-wait': '0s', 'on-timeout': 'run' },
    'use fail or skip',
    { 'max-wait': '0s', 'on-timeout': 'skip' },
  ],
  [{ 'on-timeout': 'skip' }, 'remove it, or add', { 'max-wait': '0s', 'on-timeout': 'skip' }],
])('a Pod with %j requests no lock, and the remedy is: %s', (wrong, remedy, fixed) => {
  expect(podWith(wrong)?.request).toBeUndefined();
  expect(podWith(wrong)?.invalid).toContain(remedy);
  expect(podWith(fixed)?.request).toBeDefined();
});
