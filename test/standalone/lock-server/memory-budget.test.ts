import { describe, expect, it } from 'vitest';
import { memoryLimitOf } from '../../../src/cli/commands/server/memory-limit.ts';
import { MemoryBudget } from '../../../src/lock-server/server/memory-budget.ts';
import { readPage } from '../../../harness/docs/tables.ts';

const MIB = 2 ** 20;

describe('the memory limit of a lock server', () => {
  it('is taken from --memory-limit, and defaults to the memory limit of the container', () => {
    expect(memoryLimitOf('1.5Gi', 512 * MIB)).toBe(1_536 * MIB);
    expect(memoryLimitOf('500M', 0)).toBe(5e8);
    expect(memoryLimitOf(undefined, 512 * MIB)).toBe(512 * MIB);
    expect(memoryLimitOf(undefined, 0)).toBe(Infinity);
  });

  it.for(['', '512', '512m', '0Mi', '-1Gi', '1 Gi'])(
    'rejects the invalid value "%s" for --memory-limit',
    (flag) => {
      expect(() => memoryLimitOf(flag)).toThrow(/^--memory-limit must be an amount such as 512Mi/);
    },
  );

  it.for([160, 256, 512, 800, 1_024, 4_096])(
    'of %d MiB results in a socket limit that fits into that memory',
    (mebibytes) => {
      const { maxSockets } = new MemoryBudget(mebibytes * MIB);
      // A lock server was measured at 100 MiB when idle and at 800 MiB with 10,000 clients. So 10,000 sockets cost 700
      // MiB.
      expect(100 + (maxSockets * 700) / 10_000).toBeLessThan(mebibytes);
    },
  );

  it('allows more than 100 connections at 64 MiB, and 10,000 connections if no limit is set', () => {
    expect(new MemoryBudget(64 * MIB).maxConnections).toBeGreaterThan(100);
    expect(new MemoryBudget().maxConnections).toBe(10_000);
  });

  it('in the Helm chart allows the number of clients that the docs state', () => {
    const values = readPage('charts/leasehold/files/lock-server.yaml');
    const [, limit] = /limits:\s+memory: (\S+)/.exec(values) ?? [];
    const clients = new MemoryBudget(memoryLimitOf(limit ?? '')).maxConnections;
    const rounded = Math.floor(clients / 100) * 100;
    expect(readPage('docs/operations/production.md')).toContain(rounded.toLocaleString('en'));
  });
});
