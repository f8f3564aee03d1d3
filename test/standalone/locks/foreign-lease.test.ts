import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Lease } from '../../../src/protocol/lease.ts';
import { parseRecord } from '../../../src/protocol/record.ts';

function refusal(metadata: Partial<Lease['metadata']>, spec?: Lease['spec']): string {
  const lease = { metadata: { name: 'report', namespace: 'billing', ...metadata }, spec };
  try {
    parseRecord(lease as Lease);
  } catch (error) {
    return error instanceof Error ? error.message : '';
  }
  throw new Error('it was taken for a lock');
}

describe('a Lease that is not a lock', () => {
  it('is rejected with an error that names the purpose of the Lease and suggests `leasehold describe`', () => {
    const labels = { 'leasehold.dev/role': 'state' };
    const annotations = { 'schedule.leasehold.dev/plan': '{}' };
    expect(refusal({ labels, annotations })).toBe(
      'Lease report cannot be used for this lock: a scheduled job uses it. Use another name; to see who uses this one: leasehold describe report -n billing',
    );
    expect(refusal({ labels })).toContain('a counter, a latch or a barrier uses it');
    expect(refusal({})).toContain('another program uses it');
    expect(refusal({}, { strategy: 'OldestEmulationVersion' })).toContain('of Kubernetes uses it');
  });

  it('must not be deleted, so messages suggest deleting a Lease only if its user is gone permanently', () => {
    // Messages must not advise deleting such a Lease, because another program may depend on it. For example, the Lease
    // may store a job's last run or the holder of a lock.
    const advice = /(?:(?:or|and|then) delete it|delete (?:that|the) leases?)\b/i;
    const comment = /^\s*(?:\/\/|\/?\*)/;
    const source = join(import.meta.dirname, '../../../src');
    const files = readdirSync(source, { recursive: true, encoding: 'utf8' });
    const found = files
      .filter((file) => file.endsWith('.ts'))
      .toSorted()
      .flatMap((file) => readFileSync(join(source, file), 'utf8').split('\n'))
      .filter((line) => !comment.test(line) && advice.test(line.replace('Do not delete', '')));
    expect(found).toEqual([
      expect.stringContaining('only if the application has left this election permanently'),
      expect.stringContaining('only if the application was removed permanently'),
      expect.stringContaining('only if the lock server was uninstalled permanently'),
    ]);
  });
});
