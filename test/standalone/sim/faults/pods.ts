import { LOCK, statusOf, type GatedPod, type Moment } from '../life/gated-pod.ts';
import type { Dice } from '../world/dice.ts';

interface PodFaultContext {
  readonly pod: GatedPod;
  readonly dice: Dice;
  /** Creates a new Pod with the name of the deleted one. */
  readonly replace: () => void;
  /** Writes a lock in an unrelated namespace that names the Pod as its holder. */
  readonly grantElsewhere: () => void;
}

/** Something that happens to one Pod, soon after one of these moments. */
interface PodFault {
  readonly weight: number;
  readonly after: readonly Moment[];
  readonly inject: (context: PodFaultContext) => void;
}

const ANY_MOMENT: readonly Moment[] = ['created', 'queued', 'granted', 'ungated', 'started'];
/** The state of a container that its kubelet has lost track of. */
const UNKNOWN_STATE = { terminated: { exitCode: 137, reason: 'ContainerStatusUnknown' } };

export const POD_FAULTS = {
  'Pod deleted': {
    weight: 1,
    after: ANY_MOMENT,
    inject: ({ pod }) => {
      pod.object.delete(pod.spec.graceSeconds);
      pod.terminate();
    },
  },
  /** The Pod stays `Terminating`, and runs for longer than its grace period. */
  'Pod deleted on an unreachable node': {
    weight: 0.7,
    after: ['started'],
    inject: ({ pod, dice }) => {
      pod.object.delete(pod.spec.graceSeconds);
      pod.terminate(pod.spec.graceSeconds, dice.between(10_000, 20_000));
    },
  },
  'Pod force-deleted': {
    weight: 2,
    after: [...ANY_MOMENT, 'started', 'started'],
    inject: ({ pod }) => {
      pod.object.delete(0);
      pod.terminate();
    },
  },
  'Pod replaced': {
    weight: 1.5,
    after: ['queued', 'granted', 'granted', 'started'],
    inject: ({ pod, replace }) => {
      pod.object.delete(0);
      pod.terminate();
      replace();
    },
  },
  /** The container statuses are stale: they may show an exit, although the container has restarted. */
  'Pod failed by the control plane': {
    weight: 1.5,
    after: ['queued', 'started', 'restarted', 'restarted'],
    inject: ({ pod }) => {
      pod.isReporting = false;
      pod.object.patch('kube-controller-manager', { status: { phase: 'Failed' } }, '/status');
      pod.terminate();
    },
  },
  'container lost by its kubelet': {
    weight: 0.7,
    after: ['started'],
    inject: ({ pod }) => {
      pod.isReporting = false;
      pod.object.patch('kubelet', statusOf('Failed', false, UNKNOWN_STATE), '/status');
      pod.terminate();
    },
  },
  'label edited': {
    weight: 1.5,
    after: ANY_MOMENT,
    inject: ({ pod, dice }) => {
      // A gated Pod without the label may wait for ever, so only ungated Pods lose the label.
      const isRemoved = !pod.isWaiting && dice.chance(0.5);
      relabel(pod, isRemoved ? null : (OTHER_LOCK[pod.spec.lock] ?? pod.spec.lock));
    },
  },
  'options edited': {
    weight: 1,
    after: ['ungated'],
    inject: ({ pod }) => {
      const annotations = { 'leasehold.dev/until': 'ready', 'leasehold.dev/at-most': '1s' };
      pod.object.patch('user', { metadata: { annotations } });
    },
  },
  'Pod named by a lock in another namespace': {
    weight: 0.7,
    after: ['created', 'queued'],
    inject: ({ grantElsewhere }) => grantElsewhere(),
  },
} satisfies Record<string, PodFault>;

/** The locks between which labels are edited. Neither is a semaphore. */
const OTHER_LOCK: Readonly<Record<string, string>> = { x: 'y', y: 'x' };

/** @param lock - null removes the label */
export function relabel(pod: GatedPod, lock: string | null): void {
  pod.lock = undefined;
  pod.object.patch('user', { metadata: { labels: { [LOCK]: lock } } });
}
