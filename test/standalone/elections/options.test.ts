import { beforeEach, describe, expect, it } from 'vitest';
import { electionSettings } from '../../../src/primitives/election/options.ts';
import type { ElectionOptions, Leasehold } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { failure } from '../support/diagnostics.ts';

describe('the options of an election', () => {
  let cluster: TestCluster;
  let leasehold: Leasehold;
  const chosen: ElectionOptions = { priority: 10, renewDeadline: '8s', health: () => false };

  beforeEach(() => {
    cluster = new TestCluster();
    ({ leasehold } = cluster.process('web-0'));
    return () => cluster[Symbol.asyncDispose]();
  });

  it('take effect even if an earlier election() call for the same name had no options', async () => {
    const named = leasehold.election('web');
    const { identity } = named;
    let asked = 0;
    const health = (): boolean => {
      asked += 1;
      return true;
    };
    expect(leasehold.election('web', { priority: 10, health })).toBe(named);
    await named.acquire();
    expect(asked).toBe(1);
    await cluster.advance('1s');
    expect(await named.candidates()).toEqual([{ identity, priority: 10 }]);
  });

  it('may be omitted or repeated in later calls', () => {
    const election = leasehold.election('web', chosen);
    for (const options of [
      {},
      { renewDeadline: 8_000 },
      { ...chosen, leaderLabel: false, health: () => true },
    ]) {
      expect(leasehold.election('web', options)).toBe(election);
    }
  });

  it.each<ElectionOptions>([{ priority: 5 }, { leaderLabel: true }, { identity: 'me' }])(
    'are rejected if they conflict with the options of an earlier call: %o',
    (options) => {
      leasehold.election('web', chosen);
      const [name] = Object.keys(options);
      expect(() => leasehold.election('web', options)).toThrow(
        failure('INVALID_ARGUMENT', `with another ${String(name)}:`),
      );
    },
  );

  it('are rejected if the process has already campaigned in that election without options', async () => {
    await (await leasehold.election('web').acquire()).resign();
    expect(() => leasehold.election('web', chosen)).toThrow('before you call run() or acquire()');
  });
});

describe('election settings', () => {
  const policyOf = (options: object) => electionSettings(options, 'me');

  it('have defaults', () => {
    expect(policyOf({})).toMatchObject({
      priority: undefined,
      preemptAfter: 15_000,
      standFor: 0,
      health: undefined,
      healthTimeout: 1_000,
    });
    expect(policyOf({ priority: 1, leaseDuration: '20s' }).preemptAfter).toBe(20_000);
    expect(Object.is(policyOf({ priority: -0 }).priority, 0)).toBe(true);
  });

  it.each([
    { priority: 1.5 },
    { priority: '1' },
    { priority: 1_000_001 },
    { priority: Number.NaN },
    { preemptAfter: '5s' },
    { priority: 1, preemptAfter: '-5s' },
    { standFor: 'soon' },
    { health: true },
    { healthTimeout: '1s' },
    { health: () => true, healthTimeout: 0 },
  ])('are rejected if invalid: %j', (options) => {
    expect(() => policyOf(options)).toThrow(failure('INVALID_ARGUMENT'));
  });

  it.each<[object, string]>([
    [{ renewDeadline: 10, retryPeriod: 2 }, "{ renewDeadline: '10s', retryPeriod: '2s' }"],
    [{ retryPeriod: 49 }, "{ retryPeriod: '49ms' }"],
    [{ priority: 1, preemptAfter: 30 }, "{ preemptAfter: '30s' }"],
    [{ standFor: 30 }, "{ standFor: '30s' }"],
    [{ health: () => true, healthTimeout: 2 }, "{ healthTimeout: '2s' }"],
  ])('are rejected if a number below 50 has no unit: %j', (options, remedy) => {
    expect(() => policyOf(options)).toThrow(failure('INVALID_ARGUMENT', remedy));
  });

  it.each([{ renewDeadline: '10ms', retryPeriod: '2ms' }, { retryPeriod: 50 }, { standFor: 0 }])(
    'accept short times that cannot mean seconds: %j',
    (options) => {
      expect(() => policyOf(options)).not.toThrow();
    },
  );
});
