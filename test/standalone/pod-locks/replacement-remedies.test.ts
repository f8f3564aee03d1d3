import { expect, test } from 'vitest';
import { remedyText } from '../../../src/diagnosis/problem.ts';
import { workloadProblems } from '../../../src/diagnosis/workloads/problems.ts';
import { parseWorkload } from '../../../src/diagnosis/workloads/workload.ts';
import { JobLockWorld, SCOPE, templateMetadata } from './job-lock-world.ts';
import { must } from '../support/world/helpers.ts';

/** How long after the grace period the kubelet reports that the Pod has ended. */
const KILL_SECONDS = 5;

/** Returns the `max-wait` that doctor advises for a CronJob with `concurrencyPolicy: Replace`, if it warns. */
function advisedWait(maxWait: string, terminationGracePeriodSeconds: number): string | undefined {
  const metadata = templateMetadata({ ...SCOPE, 'max-wait': maxWait });
  const template = { metadata, spec: { terminationGracePeriodSeconds } };
  const spec = { concurrencyPolicy: 'Replace', jobTemplate: { spec: { template } } };
  const workload = must(parseWorkload('CronJob', { metadata: { namespace: 'default' }, spec }));
  const admission = { isUnwatched: false, needsGate: false, lacksJobLocks: false };
  const [problem] = workloadProblems(workload, admission);
  return problem && must(/max-wait: (\w+)/.exec(remedyText(problem.remedy, String))?.[1]);
}

/** Replaces a run that ignores SIGTERM, as the CronJob controller does. Returns the Pods that run afterwards. */
async function replaceRun(maxWait: string, graceSeconds: number): Promise<string[]> {
  const world = new JobLockWorld();
  await world.operate();
  const options = { ...SCOPE, 'max-wait': maxWait };
  world.job('old', options);
  await world.podsOfJobs('old-1');
  await world.start('old-1');

  world.jobs.delete('old');
  await world.remove('old-1', graceSeconds);
  world.job('new', options);
  await world.podsOfJobs('new-1');
  await world.time.advance((graceSeconds + KILL_SECONDS) * 1_000);
  await world.exit('old-1', 'Failed');
  await world.time.advance(10_000);
  return world.ungated();
}

test.each([30, 600])(
  'with a grace period of %i s, the advised max-wait lets a new run replace the old one',
  async (graceSeconds) => {
    expect(await replaceRun('0s', graceSeconds)).toEqual([]);
    const maxWait = must(advisedWait('0s', graceSeconds));
    expect(advisedWait(maxWait, graceSeconds)).toBeUndefined();
    expect(await replaceRun(maxWait, graceSeconds)).toEqual(['new-1']);
  },
);
