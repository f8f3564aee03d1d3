import { expect, test } from 'vitest';
import { ELECTION, JOB, LOCK, POD_LOCK, PYTHON } from '../../../harness/pods/holders/kinds.ts';
import { taintOutOfService } from '../../../harness/pods/two-nodes.ts';
import {
  expectDoctorReports,
  expectNoOverlap,
  expectStillWaiting,
  SCENARIO_TIMEOUT,
  startScenario,
  untilHeldBy,
} from './scenario.ts';

test(
  'programs on a cut-off node stop before their successors start, and a Pod lock waits for the remedy of doctor',
  SCENARIO_TIMEOUT,
  async () => {
    const { world, failing, pairs, programs, podLocks } = await startScenario([
      LOCK,
      ELECTION,
      JOB,
      PYTHON,
      POD_LOCK,
    ]);

    await failing.cutOff();
    await untilHeldBy('waiter', programs);
    await expectDoctorReports(world, failing);
    await untilHeldBy('holder', podLocks);
    await expectStillWaiting(podLocks);

    await failing.powerOff();
    await taintOutOfService(world, failing);
    await untilHeldBy('waiter', pairs);
    await world.logs.until(
      'a release by the taint',
      ({ event, text }) => event === 'pod-released' && text.includes('"out-of-service"'),
    );
    await expectNoOverlap(pairs);

    await world.kubectl('taint', 'node', failing.name, 'node.kubernetes.io/out-of-service-');
    expect(
      await world.kubectl('get', 'node', failing.name, '-o', 'jsonpath={.spec.taints[*].key}'),
    ).not.toContain('out-of-service');
  },
);
