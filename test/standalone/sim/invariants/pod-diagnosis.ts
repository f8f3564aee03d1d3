import {
  diagnosePodLocks,
  type LocatedProblem,
} from '../../../../src/diagnosis/pod-locks/problems.ts';
import type { Lease } from '../../../../src/protocol/lease.ts';
import { lockingPod } from '../../../../src/protocol/pod-lock/locking-pod.ts';
import { recordIn, type LockRecord } from '../../../../src/protocol/record.ts';
import type { ApiHandler } from '../../../../src/testing/api-server/handler.ts';
import { textAt, type KubeObject } from '../../../../src/testing/api-server/object.ts';
import { wallTimeOf } from '../../../../src/testing/virtual/host.ts';
import type { VirtualTime } from '../../../../src/testing/virtual/time.ts';
import { LOCK_NAMESPACE, type CheckedPod } from './pod-holds.ts';
import { Violation } from './violation.ts';

const INTERVAL_MS = 10_000;
/** Longer than any threshold of the diagnosis, and than any error of a clock. */
const FROZEN_MS = 30 * 86_400_000;

/** A Pod that is neither deleted nor in a terminal phase. */
interface LivePod {
  readonly truth: CheckedPod;
  readonly object: KubeObject;
}

/**
 * Checks the two invariants of the diagnosis. Real stalls are rare, so it diagnoses each sampled state as if the cluster
 * had frozen in it, and again as if all locks had been deleted. It only reads, so it does not change what a seed does.
 */
export class PodDiagnosisChecker {
  readonly #store: ApiHandler['store'];
  readonly #pods: ReadonlyMap<string, CheckedPod>;
  readonly #time: VirtualTime;
  #nextAt = 0;

  constructor(
    store: ApiHandler['store'],
    pods: ReadonlyMap<string, CheckedPod>,
    time: VirtualTime,
  ) {
    this.#store = store;
    this.#pods = pods;
    this.#time = time;
  }

  /** @throws Violation `diagnosis` */
  check(): void {
    if (this.#time.now < this.#nextAt) return;
    this.#nextAt = this.#time.now + INTERVAL_MS;
    const objects = this.#store.list('pods');
    const live = objects.filter(isLive).flatMap((object) => {
      const truth = this.#pods.get(object.metadata.uid ?? '');
      return truth ? [{ truth, object }] : [];
    });
    const locks = this.#store
      .list('leases')
      .filter(
        ({ metadata: { namespace, labels } }) =>
          namespace === LOCK_NAMESPACE && labels?.['leasehold.dev/role'] === 'lock',
      )
      .flatMap((lease) => recordIn(lease as Lease) ?? []);
    const parsed = objects.flatMap((object) => lockingPod(object) ?? []);
    const pods = { all: () => parsed, get: (uid: string) => parsed.find((pod) => pod.uid === uid) };
    const diagnose = (records: LockRecord[]) =>
      diagnosePodLocks(
        { records, pods, hasAllPods: true, hasLocksOf: () => true },
        wallTimeOf(this.#time) + FROZEN_MS,
      ).problems;
    const problems = diagnose(locks);
    checkRunning(live, problems, diagnose([]));
    const awaited = live.flatMap(({ truth }) => (truth.isWaiting ? (truth.lock ?? []) : []));
    for (const name of new Set(awaited)) {
      const record = locks.find(({ lease }) => lease.metadata.name === name);
      checkAwaited(
        name,
        record,
        live,
        problems.filter(({ lock }) => lock?.lease === name),
      );
    }
  }
}

function checkRunning(
  live: readonly LivePod[],
  problems: readonly LocatedProblem[],
  withoutLocks: readonly LocatedProblem[],
): void {
  for (const { truth, object } of live) {
    // A Pod whose label was edited really lacks the lock that it names.
    if (truth.lock === undefined) continue;
    const isUnlocked = ({ problem }: LocatedProblem): boolean =>
      problem.pod.uid === truth.uid && problem.reason === 'RunningWithoutLock';
    if (problems.some(isUnlocked))
      throw new Violation('diagnosis', `Pod ${truth.name} is wrongly reported as unlocked`);
    const needsLock = !truth.isWaiting && !truth.isHoldOver && !hasOptions(object);
    if (needsLock && !withoutLocks.some(isUnlocked))
      throw new Violation('diagnosis', `Pod ${truth.name} would lose its lock unreported`);
  }
}

function checkAwaited(
  name: string,
  record: LockRecord | undefined,
  live: readonly LivePod[],
  problems: readonly LocatedProblem[],
): void {
  const uidOf = ({ text }: { text: string }): string | undefined => / pod=(\S+)/.exec(text)?.[1];
  const { holders = [], queue = [] } = record ?? {};
  if (holders.length === 0 && queue.every(uidOf) && problems.length === 0) {
    throw new Violation('diagnosis', `${name}: Pods wait for a free lock unreported`);
  }
  for (const uid of holders.flatMap((entry) => uidOf(entry) ?? [])) {
    const object = live.find(({ truth }) => truth.uid === uid)?.object;
    const isWorking = object && JSON.stringify(object.status ?? {}).includes('"running"');
    const kind = problems.find(({ problem }) => problem.pod.uid === uid)?.problem.kind;
    if (!isWorking && !kind)
      throw new Violation('diagnosis', `${name}: the idle holder ${uid} is not reported`);
    if (isWorking && kind && !hasOptions(object))
      throw new Violation('diagnosis', `${name}: the working holder ${uid} is reported as ${kind}`);
  }
}

function isLive(pod: KubeObject): boolean {
  return (
    textAt(pod, 'metadata', 'deletionTimestamp') === '' &&
    !['Succeeded', 'Failed'].includes(textAt(pod, 'status', 'phase'))
  );
}

function hasOptions({ metadata: { annotations = {} } }: KubeObject): boolean {
  return 'leasehold.dev/until' in annotations || 'leasehold.dev/at-most' in annotations;
}
