import { lockingPod, type LockingPod } from '../../../src/protocol/pod-lock/locking-pod.ts';
import { podOfEntry } from '../../../src/protocol/pod-lock/entry.ts';
import { recordIn } from '../../../src/protocol/record.ts';
import { wallTimeOf } from '../../../src/testing/virtual/host.ts';
import { OperatorWorld, seconds, type TestOperator } from '../operator/operator-world.ts';

const PODS = '/api/v1/namespaces/default/pods';
export const GATE = { name: 'leasehold.dev/lock' };
/**
 * How long the operator waits before it releases the lock of a Pod whose termination is unconfirmed. The value is a
 * Pod's default grace period plus a safety margin.
 */
export const GRACE_MS = 40_000;
/** The same time for a Pod that the operator has not seen running. */
export const STARTUP_GRACE_MS = 330_000;

/** A simulated cluster for Pods that request the lock `database`. The test acts as the scheduler and as the kubelet. */
export class PodLockWorld extends OperatorWorld {
  /** Starts an operator that has Pod locks enabled and is the leader. */
  async operate(namespaces?: readonly string[]): Promise<TestOperator> {
    const operator = this.leader({ podLocks: true, namespaces });
    await this.idle();
    return operator;
  }

  /** Lets the operator react to all changes so far. */
  idle(): Promise<void> {
    return this.time.advance(10);
  }

  /** @param options - the Pod's annotations, without the prefix `leasehold.dev/` */
  async gated(name: string, options: Record<string, string> = {}, spec = {}): Promise<void> {
    const annotations = Object.fromEntries(
      Object.entries(options).map(([key, value]) => [`leasehold.dev/${key}`, value]),
    );
    const body = {
      metadata: { name, labels: { 'leasehold.dev/lock': 'database' }, annotations },
      spec: { schedulingGates: [GATE], containers: [{ name: 'main', image: 'x' }], ...spec },
    };
    await this.request({ method: 'POST', path: PODS, body });
    await this.idle();
  }

  /** Starts a Pod that gets the lock. Also creates a Pod named `next`, which waits for the lock. */
  async holderAndNext(options: Record<string, string> = {}, spec = {}): Promise<void> {
    await this.gated('holder', options, spec);
    await this.gated('next');
    await this.start('holder');
  }

  bind(name: string): void {
    const { store } = this.handler;
    const stored = store.get('pods', `default/${name}`);
    if (!stored || this.podNamed(name).isGated) throw new Error(`Pod ${name} cannot be scheduled`);
    store.put('pods', { ...stored, spec: { ...(stored.spec as object), nodeName: 'node' } });
  }

  /** Binds an ungated Pod to a node, and reports its container as running. */
  async start(name: string): Promise<void> {
    this.bind(name);
    const running = { startedAt: seconds(wallTimeOf(this.time)) };
    await this.report(name, {
      phase: 'Running',
      containerStatuses: [this.containerStatus({ running })],
    });
  }

  /** Reports that the container has exited. The Pod ends, unless `phase` is `Running`. */
  async exit(name: string, phase = 'Succeeded'): Promise<void> {
    const at = seconds(wallTimeOf(this.time));
    const terminated = {
      containerID: `containerd://${name}`,
      exitCode: 0,
      reason: 'Completed',
      startedAt: at,
      finishedAt: at,
    };
    await this.report(name, { phase, containerStatuses: [this.containerStatus({ terminated })] });
  }

  async report(name: string, status: object, manager = 'kubelet'): Promise<void> {
    await this.patch(`${PODS}/${name}/status`, { status }, manager);
    await this.idle();
  }

  async remove(name: string, gracePeriodSeconds = 0): Promise<void> {
    await this.request({ method: 'DELETE', path: `${PODS}/${name}`, body: { gracePeriodSeconds } });
    await this.idle();
  }

  podNamed(name: string): LockingPod {
    const pod = this.#pods().find((one) => one.name === name);
    if (!pod) throw new Error(`Pod ${name} does not exist`);
    return pod;
  }

  /** The names of the Pods that are ungated and have not ended. */
  ungated(): string[] {
    return this.#pods()
      .filter(({ isGated, end }) => !isGated && end === undefined)
      .map(({ name }) => name);
  }

  /**
   * Returns the Pod name of each holder, and then of each waiter. An entry that belongs to a process is listed as
   * `process`.
   */
  entries(lock = 'database'): string[] {
    const record = recordIn(this.lease(lock));
    const entries = [...(record?.holders ?? []), ...(record?.queue ?? [])];
    return entries.map((entry) => podOfEntry(entry)?.name ?? 'process');
  }

  #pods(): LockingPod[] {
    return this.handler.store.list('pods').flatMap((pod) => lockingPod(pod) ?? []);
  }
}

/** The Events that the operator has reported about a Pod, as `reason: message`. */
export function noticesAbout({ reports }: TestOperator, name: string): string[] {
  return reports.flatMap((report) =>
    report.type === 'pod-notice' && report.pod.name === name
      ? `${report.notice.reason}: ${report.notice.message}`
      : [],
  );
}
