/** After a remedy, the problem stays away while the controllers run on, and work that ran alone still does. */
import { beforeEach, describe, expect, test } from 'vitest';
import { listing } from '../../../src/admin/commands/ls/listing.ts';
import type { Command } from '../../../src/diagnosis/problem.ts';
import { Diagnosis } from '../../../src/inspect/diagnosis.ts';
import { JobLockWorld, SCOPE } from '../pod-locks/job-lock-world.ts';
import { must } from '../support/world/helpers.ts';

let world: JobLockWorld;

beforeEach(async () => {
  world = new JobLockWorld();
  await world.operate();
});

/** Acts as the controllers and the kubelet of a Job or CronJob `broken`, whose image does not exist. */
class BrokenWorkload {
  readonly #options: Record<string, string>;
  #isScheduled: boolean;
  #job: string | undefined;
  #pod: string | undefined;
  #pods = 0;

  constructor(kind: string, options: Record<string, string>) {
    this.#options = options;
    this.#isScheduled = kind === 'CronJob';
    // The date looks like the scheduled time of a CronJob's run.
    if (kind === 'Job') this.#createJob('broken-20260101');
  }

  async reconcile(): Promise<void> {
    const minute = Math.floor(Date.parse(world.timestamp) / 60_000);
    if (this.#isScheduled && !this.#job) this.#createJob(`broken-${minute}`);
    if (this.#job && !this.#pod) {
      this.#pod = `${this.#job}-${(this.#pods += 1)}`;
      await world.podsOfJobs(this.#pod);
    }
    if (!this.#pod || world.podNamed(this.#pod).isGated) return;
    world.bind(this.#pod);
    const containerStatuses = [world.containerStatus({ waiting: { reason: 'ImagePullBackOff' } })];
    await world.report(this.#pod, { containerStatuses });
  }

  async run([, verb, type, name]: Command): Promise<void> {
    if (verb === 'patch') {
      expect([type, name, this.#isScheduled]).toEqual(['cronjob', 'broken', true]);
      this.#isScheduled = false;
    }
    if (verb !== 'delete') return;
    if (type === 'job' && world.jobs.delete(must(name))) this.#job = undefined;
    await world.terminate(must(this.#pod));
    this.#pod = undefined;
  }

  #createJob(name: string): void {
    world.job(name, this.#options);
    this.#job = name;
  }
}

test.each([
  ['Job', {}],
  ['Job', SCOPE],
  ['CronJob', {}],
])(
  'a %s with %j that cannot pull its image does not take the lock again',
  async (kind, options) => {
    const broken = new BrokenWorkload(kind, options);
    await broken.reconcile();
    await world.gated('next');
    const { remedy } = await world.expectProblem('holder-not-ready');
    const snapshot = world.snapshot();
    const [, row] = listing(snapshot, snapshot.facts, { namespaces: false, wide: false });
    expect(row).toMatch(/^database +Pod broken\S+ +holder-not-ready /);

    for (const { command } of remedy) if (command) await broken.run(command);
    await broken.reconcile();
    await world.expectSolved('next');
    await world.exit('next');
    // The operator's watches end at random times, so one may just be reconnecting.
    await world.time.runUntil(() => !world.entries().includes('next'), 1_000);
    await broken.reconcile();
    expect(world.entries()).toEqual([]);
  },
);

test('the advice for a long hold also offers a deletion after which no retry takes the lock', async () => {
  const broken = new BrokenWorkload('Job', {});
  await broken.reconcile();
  await world.gated('next');
  await world.time.advance(15_000);
  const snapshot = world.snapshot();
  const [problem] = new Diagnosis(snapshot).of(must(snapshot.lockNamed('default', 'database')));
  await broken.run(must(problem?.remedy.at(-1)?.command));
  await broken.reconcile();
  expect(world.entries()).toEqual(['next']);
});

describe('a Pod and a program that disagree about the permits', () => {
  const BACKUP = { permits: '2' };
  const program = (name: string) => world.process(name, '').leasehold;

  test('still exclude each other when the program takes all permits', async () => {
    const prune = await world.time.settled(program('old').lock('database').acquire());
    await world.gated('backup', BACKUP);
    const { remedy } = await world.expectProblem('permits-disagree');
    expect(remedy[0].text).toContain('a program that takes all permits');
    await world.time.settled(prune.release());

    const acquiring = program('new').semaphore('database', { permits: 2 }).acquire({ permits: 2 });
    await world.expectSolved('backup');
    await world.gated('later', BACKUP);
    await world.exit('backup');
    const held = await world.time.settled(acquiring);
    await world.time.advance(60_000);
    expect([world.ungated(), world.problems()]).toEqual([[], []]);
    await world.time.settled(held.release());
    await world.expectSolved('later');
  });

  test('still exclude each other when both use the label', async () => {
    const backup = await world.time.settled(
      program('old').semaphore('database', { permits: 2 }).acquire(),
    );
    await world.gated('prune');
    const { remedy } = await world.expectProblem('permits-disagree');
    expect(remedy[0].text).toContain('by the Pod label on both sides');
    await world.time.settled(backup.release());
    await world.gated('backup', BACKUP);
    await world.expectSolved('prune');
  });
});
