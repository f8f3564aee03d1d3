import 'reflect-metadata';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Injectable, Module, type INestApplicationContext } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { beforeAll, expect, it } from 'vitest';
import type * as Library from '../../../src/index.ts';
import type { ScheduledRun } from '../../../src/index.ts';
import type * as ForNest from '../../../src/adapters/nestjs/index.ts';
import type * as ForRedlock from '../../../src/adapters/redlock/index.ts';
import { eventually } from '../../../harness/process/program.ts';
import { PACKAGES, VERSIONS, type Version } from './builds.ts';
import { emptyDirectory } from './declarations.ts';
import { MixedCluster } from './mixed-cluster.ts';

type Options = NonNullable<Parameters<typeof NestFactory.createApplicationContext>[1]>;
const SILENT: Partial<Options> = { logger: false };

let cluster: MixedCluster;

beforeAll(async () => {
  cluster = await MixedCluster.begin('current');
  return () => cluster[Symbol.asyncDispose]();
});

/**
 * Imports a module of the given leasehold version. That version is first copied into the checkout, so that the module
 * can import NestJS from the checkout's `node_modules`.
 */
async function load(version: Version, name: string): Promise<unknown> {
  const directory = emptyDirectory(`${version}-${name.replace('/', '-')}`);
  cpSync(join(PACKAGES[version], 'dist'), directory, { recursive: true });
  return import(join(directory, name));
}

/** A critical section that fails if two callers are inside at once. */
class CriticalSection {
  #inside = 0;
  times = 0;

  async work(): Promise<void> {
    this.times += 1;
    this.#inside += 1;
    await setImmediate();
    expect(this.#inside).toBe(1);
    this.#inside -= 1;
  }
}

it('the redlock adapters of the released and the current version never hold a lock at the same time', async () => {
  const { kubeconfig } = cluster;
  const redlocks = await Promise.all(
    VERSIONS.map(async (version) => {
      const { connect } = (await load(version, 'index.js')) as typeof Library;
      const { Redlock } = (await load(version, 'redlock/index.js')) as typeof ForRedlock;
      return new Redlock(await connect({ kubeconfig, identity: version }), { retryCount: -1 });
    }),
  );
  const section = new CriticalSection();
  const all = [...redlocks, ...redlocks, ...redlocks].map((redlock) =>
    redlock.using(['account-17', 'account-4'], 5_000, () => section.work()),
  );
  await Promise.all(all);
  expect(section.times).toBe(6);
  await Promise.all(redlocks.map((redlock) => redlock.quit()));
});

it('NestJS applications of both versions share locks, a leader and jobs', async () => {
  const section = new CriticalSection();
  const led: Version[] = [];
  const ticks: string[] = [];

  const start = async (version: Version): Promise<[INestApplicationContext, Work]> => {
    const nest = (await load(version, 'nestjs/index.js')) as typeof ForNest;
    const { LeaderOnly, LeaseholdModule, Locked, Scheduled } = nest;

    @Injectable()
    class Invoices implements Work {
      @Locked('invoice-:id')
      async send(id: string): Promise<string> {
        await section.work();
        return id;
      }

      @LeaderOnly('invoice-import')
      async import(): Promise<void> {
        led.push(version);
        await Promise.resolve();
      }

      @Scheduled('reminders', { every: '1s', atMost: '10s' })
      remind({ tick }: ScheduledRun): void {
        ticks.push(tick.toISOString());
      }
    }

    const options = { kubeconfig: cluster.kubeconfig, identity: version, isGlobal: true };
    class Application {
      readonly version = version;
    }
    Module({ imports: [LeaseholdModule.forRoot(options)], providers: [Invoices] })(Application);
    const app = await NestFactory.createApplicationContext(Application, SILENT);
    return [app, app.get(Invoices)];
  };

  const apps = await Promise.all(VERSIONS.map(start));
  const works = apps.map(([, work]) => work);
  const sent = await Promise.all([...works, ...works].map((work) => work.send('7')));
  expect(sent).toEqual(['7', '7', '7', '7']);

  const leader = async (): Promise<Version | undefined> => {
    led.length = 0;
    await Promise.all(works.map((work) => work.import()));
    expect(led.length).toBeLessThan(2);
    return led[0];
  };
  const first = await eventually('a leader', leader);
  await eventually('some jobs', () => ticks.length > 2);
  const [mine, other] = first === 'released' ? apps : apps.toReversed();
  await mine?.[0].close();
  works.splice(0, 2, ...(other ? [other[1]] : []));
  expect(await eventually('the next leader', leader)).not.toBe(first);
  await other?.[0].close();
  expect(ticks).toEqual([...new Set(ticks)]);
});

interface Work {
  send(id: string): Promise<string>;
  import(): Promise<void>;
}
