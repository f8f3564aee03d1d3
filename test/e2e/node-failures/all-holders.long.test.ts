import { describe, test } from 'vitest';
import {
  ELECTION,
  GO,
  type HolderKind,
  JAVA,
  JOB,
  LOCK,
  POD_LOCK,
  PYTHON,
  SERVER_LOCK,
} from '../../../harness/pods/holders/kinds.ts';
import { taintOutOfService } from '../../../harness/pods/two-nodes.ts';
import {
  expectDoctorReports,
  expectNoOverlap,
  expectStillWaiting,
  SCENARIO_TIMEOUT,
  startScenario,
  untilHeldBy,
} from './scenario.ts';

/** Kubernetes evicts this Pod as soon as its node is unreachable, instead of five minutes later. */
const WITHOUT_GRACE: HolderKind = {
  ...POD_LOCK,
  name: 'no-grace',
  spec: {
    terminationGracePeriodSeconds: 0,
    tolerations: [
      {
        key: 'node.kubernetes.io/unreachable',
        operator: 'Exists',
        effect: 'NoExecute',
        tolerationSeconds: 0,
      },
    ],
  },
};
const KINDS = [LOCK, ELECTION, JOB, SERVER_LOCK, PYTHON, GO, JAVA, POD_LOCK, WITHOUT_GRACE];
/** Longer than the eviction of WITHOUT_GRACE and the time for which a force-deleted Pod keeps its lock. */
const PAST_EVICTION_MS = 30_000;

describe(
  'the node of all holders, a lock server and the leading operator',
  SCENARIO_TIMEOUT,
  () => {
    test('is cut off without an overlap, and its programs acquire again after it reconnects', async () => {
      const { world, failing, pairs, programs, podLocks } = await startScenario(KINDS);

      await failing.cutOff();
      await untilHeldBy('waiter', programs);
      await expectDoctorReports(world, failing);
      await untilHeldBy('holder', podLocks, Date.now() + PAST_EVICTION_MS);
      await expectStillWaiting(podLocks);

      await failing.reconnect();
      const working = [
        ...programs.map(({ waiter }) => waiter),
        ...podLocks.map(({ holder }) => holder),
      ];
      await world.kubectl('delete', 'pod', '--ignore-not-found', '--wait=false', ...working);
      await untilHeldBy('holder', programs);
      await untilHeldBy('waiter', podLocks);
      await expectNoOverlap(pairs);
    });

    test('is powered off: programs fail over, and Pod locks follow the out-of-service taint', async () => {
      const { world, failing, pairs, programs, podLocks } = await startScenario(KINDS);

      await failing.powerOff();
      await untilHeldBy('waiter', programs);
      await expectDoctorReports(world, failing);
      await expectStillWaiting(podLocks);

      await taintOutOfService(world, failing);
      await untilHeldBy('waiter', pairs);
      await expectNoOverlap(pairs);
    });

    test('is drained, and all locks move to the other node without an overlap', async () => {
      const { world, failing, pairs } = await startScenario(KINDS);

      // --force also evicts Pods that have no controller.
      await world.kubectl(
        'drain',
        failing.name,
        '--force',
        '--delete-emptydir-data',
        '--timeout=240s',
      );
      await untilHeldBy('waiter', pairs);
      await expectNoOverlap(pairs);
    });
  },
);
