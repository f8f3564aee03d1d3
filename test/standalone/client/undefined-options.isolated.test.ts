import 'reflect-metadata';
import { Test } from '@nestjs/testing';
import { expect, it, vi } from 'vitest';
import { LeaseholdModule } from '../../../src/adapters/nestjs/index.ts';
import { Redlock } from '../../../src/adapters/redlock/index.ts';
import { connect } from '../../../src/client/connect.ts';
import { TestCluster } from '../../../src/testing/index.ts';

vi.mock('../../../src/client/connect.ts', { spy: true });

it('LeaseholdModule keeps its own defaults for options that are undefined', async () => {
  await using cluster = new TestCluster();
  vi.mocked(connect).mockResolvedValueOnce(cluster.process('a').leasehold);
  const imports = [LeaseholdModule.forRoot({ logger: undefined, releaseOnSignals: undefined })];
  await Test.createTestingModule({ imports }).compile();
  const [options] = vi.mocked(connect).mock.lastCall ?? [];
  expect(options?.releaseOnSignals).toBe('unless-handled');
  expect(options?.logger).toBeDefined();
});

it('a lock server of a TestCluster has its own default TTL if ttl is undefined', async () => {
  await using cluster = new TestCluster();
  expect(cluster.server('orders', { ttl: undefined }).leasehold.ttlMs).toBe(5_000);
});

it('Redlock keeps its defaults for settings that are undefined', async () => {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('a');
  const { settings } = new Redlock(leasehold, { retryCount: undefined, driftFactor: undefined });
  expect(settings).toEqual(new Redlock(leasehold).settings);
});

it('an election with undefined options does not conflict with an earlier call', async () => {
  await using cluster = new TestCluster();
  const { leasehold } = cluster.process('a');
  const election = leasehold.election('e', { ttl: '30s', leaseDuration: undefined });
  expect(leasehold.election('e', { ttl: undefined })).toBe(election);
});
