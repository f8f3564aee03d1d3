import 'reflect-metadata';
import { Logger } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { of } from 'rxjs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  currentHold,
  LeaderOnly,
  LeaseholdModule,
  Locked,
  Scheduled,
  type Hold,
} from '../../../src/adapters/nestjs/index.ts';
import { untilAborted } from '../../../src/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { pause } from '../../../src/util/clock.ts';

type Work = () => unknown;

const JOB = { every: '1m', atMost: '10s' } as const;

let cluster: TestCluster;
let holds: Hold[];

beforeEach(() => {
  cluster = new TestCluster();
  holds = [];
});

afterEach(async () => {
  vi.restoreAllMocks();
  await cluster[Symbol.asyncDispose]();
});

async function start<T>(name: string, provider: new () => T) {
  const process = cluster.process(name);
  const imports = [LeaseholdModule.forClient(process.leasehold)];
  const app = await Test.createTestingModule({ imports, providers: [provider] }).compile();
  await app.init();
  await cluster.advance('1s');
  return { process, app, service: app.get<T>(provider) };
}

async function untilStopped(): Promise<void> {
  holds.push(currentHold());
  await untilAborted(currentHold().signal);
}

const outcomeOf = (call: Promise<void>): Promise<unknown> => call.catch((error: unknown) => error);

class Service {
  @LeaderOnly('leader')
  async leading(work: Work): Promise<void> {
    await work();
  }

  @Locked('outer', { atMost: '5s' })
  async expiring(work: Work): Promise<void> {
    await work();
  }

  @Locked('inner')
  async locked(work: Work): Promise<void> {
    await work();
  }

  @LeaderOnly('leader')
  @Locked('inner')
  async stacked(work: Work): Promise<void> {
    await work();
  }
}

describe('stacked and nested decorators', () => {
  it('abort a @Locked method when the enclosing term has to end', async () => {
    const { service, app } = await start('a', Service);
    void service.stacked(untilStopped);
    await cluster.advance('1s');
    expect(holds[0]?.name).toBe('inner');
    expect(holds[0]?.signal.aborted).toBe(false);
    await cluster.settled(app.close());
    expect(holds[0]?.signal.reason).toMatchObject({ code: 'ABORTED' });
  });

  it.each(['locked', 'leading', 'stacked'] as const)(
    'report the expiry of an outer lock inside the method %s',
    async (method) => {
      const { service } = await start('a', Service);
      const seen: boolean[] = [];
      const call = service.expiring(() =>
        service[method](async () => {
          seen.push(currentHold().valid);
          await untilStopped();
          seen.push(currentHold().valid);
        }),
      );
      expect(await cluster.settled(outcomeOf(call))).toMatchObject({ code: 'EXPIRED' });
      expect(seen).toEqual([true, false]);
    },
  );

  it('do not start a method if the outer hold was lost during the wait for its lock', async () => {
    const { service } = await start('a', Service);
    await cluster.process('b').leasehold.lock('inner').acquire({ atMost: '10s' });
    const work = vi.fn();
    const call = service.expiring(() => service.locked(work));
    expect(await cluster.settled(outcomeOf(call))).toMatchObject({ code: 'LOST' });
    await cluster.advance('10s');
    expect(work).not.toHaveBeenCalled();
    expect(cluster.holders('inner')).toEqual([]);
  });

  it.each([
    ['while it leads', false],
    ['during a step-down', true],
  ])('end the wait for a lock if the term is lost %s', async (_, isSteppingDown) => {
    const { service, process } = await start('a', Service);
    await cluster.process('b').leasehold.lock('inner').acquire();
    const call = outcomeOf(service.stacked(vi.fn()));
    await cluster.advance('1s');
    if (isSteppingDown) void process.leasehold.election('leader').resign();
    process.disconnect();
    expect(await cluster.settled(call)).toMatchObject({ code: 'LOST' });
    await cluster.advance('1m');
    expect(process.events.map(({ type }) => type)).not.toContain('exiting');
  });

  it('let the wait for a lock finish during a step-down', async () => {
    const { service, process } = await start('a', Service);
    await cluster.process('b').leasehold.lock('inner').acquire({ atMost: '4s' });
    const work = vi.fn();
    const call = service.stacked(work);
    await cluster.advance('1s');
    void process.leasehold.election('leader').resign();
    await cluster.settled(call);
    expect(work).toHaveBeenCalledOnce();
  });

  it('let a call continue under its own lock after the outer method has returned', async () => {
    const { service } = await start('a', Service);
    await service.expiring(() => void outcomeOf(service.locked(untilStopped)));
    await cluster.advance('10s');
    expect([holds[0]?.valid, holds[0]?.signal.aborted]).toEqual([true, false]);
  });
});

it('a @LeaderOnly call that throws aborts its own work, but not the term or other calls', async () => {
  const { service } = await start('a', Service);
  const mistake = new Error('a mistake');
  void service.leading(untilStopped);
  const call = service.leading(() =>
    Promise.all([untilStopped(), service.locked(untilStopped), Promise.reject(mistake)]),
  );
  expect(await outcomeOf(call)).toBe(mistake);
  await cluster.advance('1s');
  expect(holds.map(({ signal }) => signal.aborted)).toEqual([false, true, true]);
  expect(cluster.leader('leader')).toBe('a');
});

it('a cold Observable is rejected by @Locked and @LeaderOnly', async () => {
  const result = of(1);
  class Streams {
    @Locked('inner')
    async locked(): Promise<unknown> {
      return Promise.resolve(result);
    }

    @LeaderOnly('leader')
    @Locked('inner')
    async stacked(): Promise<void> {
      return Promise.resolve(result as unknown as undefined);
    }
  }
  const { service } = await start('a', Streams);
  await expect(service.locked()).rejects.toThrow('lastValueFrom');
  expect(await outcomeOf(service.stacked())).toMatchObject({ code: 'INVALID_ARGUMENT' });
});

it.each<[string, string, (service: Service) => unknown]>([
  ['reads only its fence', 'run-ended', () => currentHold().fence],
  [
    'calls a method that reads only its fence',
    'run-ended',
    (one) => one.locked(() => currentHold().fence),
  ],
  ['reads its signal', 'run-failed', () => currentHold().signal],
  [
    'calls a method that reads its signal',
    'run-failed',
    (one) => one.locked(() => currentHold().signal),
  ],
  [
    'calls a method that reads its validity',
    'run-failed',
    (one) => one.locked(() => currentHold().valid),
  ],
  [
    'calls a @LeaderOnly method after the term',
    'run-failed',
    (one) => one.leading(() => undefined),
  ],
])('a @Scheduled method that %s during a shutdown emits %s', async (_, type, step) => {
  const { clock } = cluster.process('clock').leasehold;
  class Reports extends Service {
    @Scheduled('report', JOB)
    async tick(): Promise<void> {
      await pause(clock, 5_000);
      await step(this);
    }
  }
  const { app, process } = await start('a', Reports);
  await cluster.settled(process.leasehold.job('report', JOB).trigger());
  await cluster.advance('1s');
  await cluster.settled(app.close());
  const ends = process.events.filter(
    (event) => event.type === 'run-ended' || event.type === 'run-failed',
  );
  expect(ends).toMatchObject([{ type, outcome: 'stopped' }]);
});

describe('@Scheduled with @LeaderOnly', () => {
  class Reports {
    runs = 0;

    @LeaderOnly('leader')
    async send(): Promise<void> {
      this.runs += await Promise.resolve(1);
    }
  }
  class ScheduledFirst extends Reports {
    @Scheduled('report', JOB)
    @LeaderOnly('leader')
    async tick(): Promise<void> {
      await this.send();
    }
  }
  class LeaderFirst extends Reports {
    @LeaderOnly('leader')
    @Scheduled('report', JOB)
    async tick(): Promise<void> {
      await this.send();
    }
  }

  it.each([ScheduledFirst, LeaderFirst])(
    'runs every tick in the leader, across changes of leader (order %#)',
    { tags: 'long' },
    async (provider) => {
      const [a, b] = [await start('a', provider), await start('b', provider)];
      await cluster.advance('10m');
      expect([a.service.runs, b.service.runs]).toEqual([10, 0]);
      await cluster.settled(a.process.leasehold.election('leader').resign());
      await cluster.advance('10m');
      expect([a.service.runs, b.service.runs]).toEqual([10, 10]);
      await cluster.settled(b.app.close());
      await cluster.advance('10m');
      expect([a.service.runs, b.service.runs]).toEqual([20, 10]);
    },
  );

  it('fails each run of a job that calls a @LeaderOnly method in a process that does not lead', async () => {
    vi.spyOn(Logger.prototype, 'error').mockImplementation(() => undefined);
    class Indirect extends Reports {
      @Scheduled('report', JOB)
      async tick(): Promise<void> {
        await this.send();
      }
    }
    await start('a', Reports);
    const { process } = await start('b', Indirect);
    await cluster.advance('3m');
    const failures = process.events.filter(({ type }) => type === 'run-failed');
    expect(failures).toHaveLength(3);
    expect(JSON.stringify(failures[0])).toContain("add @LeaderOnly('leader') to the @Scheduled");
  });
});
