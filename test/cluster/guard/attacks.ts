import { microTime, type Lease } from '../../../src/protocol/lease.ts';
import { isJsonObject } from '../../../src/testing/api-server/object.ts';
import { mergePatch } from '../../../src/testing/api-server/patch.ts';
import type { Pod } from '../../../harness/cluster/guarded.ts';

/** A change as a merge patch: null removes a field. */
export interface Change {
  readonly metadata?: Readonly<Record<string, unknown>>;
  readonly spec?: Readonly<Record<string, unknown>> | null;
}

/** All methods of modifying an existing Lease. */
export const WRITE_METHODS = [
  'update',
  'merge patch',
  'strategic patch',
  'JSON patch',
  'apply',
] as const;
export type WriteMethod = (typeof WRITE_METHODS)[number];

/** Whether server-side apply can express the change. It cannot remove fields or write managedFields. */
export function canApply(change: Change): boolean {
  return !hasNull(change) && change.metadata?.managedFields === undefined;
}

/** Sends the change to the given version of the Lease, authenticated as `pod`. */
export function attack(pod: Pod, lease: Lease, change: Change, way: WriteMethod = 'update') {
  const { name } = lease.metadata;
  switch (way) {
    case 'update':
      return pod.send('PUT', name, mergePatch(lease, change));
    case 'merge patch':
      return pod.merge(name, change);
    case 'strategic patch': {
      const contentType = 'application/strategic-merge-patch+json';
      return pod.send('PATCH', name, change, { contentType });
    }
    case 'JSON patch': {
      const contentType = 'application/json-patch+json';
      return pod.send('PATCH', name, operations(lease, change), { contentType });
    }
    case 'apply': {
      const contentType = 'application/apply-patch+yaml';
      const applied = {
        apiVersion: 'coordination.k8s.io/v1',
        kind: 'Lease',
        metadata: { name, ...change.metadata },
        ...(change.spec && { spec: change.spec }),
      };
      return pod.send('PATCH', `${name}?fieldManager=thief&force=true`, applied, { contentType });
    }
  }
}

export function now(): string {
  return microTime(Date.now());
}

/** @param days - offset from now */
export function daysFromNow(days: number): string {
  return microTime(Date.now() + days * 86_400_000);
}

function hasNull(value: unknown): boolean {
  return value === null || (isJsonObject(value) && Object.values(value).some(hasNull));
}

function operations(target: unknown, patch: unknown, path = ''): object[] {
  if (!isJsonObject(patch)) return [];
  return Object.entries(patch).flatMap(([key, value]) => {
    const at = `${path}/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`;
    const before = isJsonObject(target) ? target[key] : undefined;
    if (value === null) return before === undefined ? [] : [{ op: 'remove', path: at }];
    if (isJsonObject(value) && isJsonObject(before)) return operations(before, value, at);
    return [{ op: 'add', path: at, value }];
  });
}
