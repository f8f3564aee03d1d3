import type { EventSubject, Notice } from '../../kube/kubernetes-events.ts';
import { MAX_JOB_IDLE_MS, type PodReleaseReason } from '../../protocol/pod-lock/release-rules.ts';
import { spanText } from '../../util/duration.ts';
import { textOf } from '../../util/errors.ts';
import type { NamespacedPod, Report } from './report.ts';

const RELEASE_TEXTS: Readonly<Record<PodReleaseReason, string | undefined>> = {
  // The normal case needs no explanation.
  ended: undefined,
  // The Pod still holds the original lock.
  copied: undefined,
  ready: 'the Pod is ready',
  exited: 'the container named in leasehold.dev/until has exited',
  'at-most':
    'the time limit in leasehold.dev/at-most has passed; the Pod keeps running without the lock',
  'out-of-service': 'its node is unreachable, and has the out-of-service taint',
  'job-idle': `the Job has started no Pod for ${spanText(MAX_JOB_IDLE_MS)}; its next Pod joins the end of the queue`,
  unconfirmed:
    'its grace period has passed, although the kubelet did not confirm that its containers have stopped',
};

/** Returns the Event for a report about a Pod lock. Returns an empty array if the report needs no Event. */
export function podLockNotices(report: Report): { subject: EventSubject; notice: Notice }[] {
  const about = ({ namespace, name, uid }: NamespacedPod, notice: Notice, kind = 'Pod') => [
    {
      subject: { apiVersion: kind === 'Pod' ? 'v1' : 'batch/v1', kind, namespace, name, uid },
      notice,
    },
  ];
  if (report.type === 'pod-notice') return about(report.pod, report.notice);
  if (report.type === 'job-notice') return about(report.job, report.notice, 'Job');
  if (report.type === 'pod-ungated') {
    const { pod, lock, waitedMs, fence } = report;
    const message = `acquired lock ${lock} after a wait of ${spanText(waitedMs)}, with fencing token ${fence}`;
    const notice = { type: 'Normal', reason: 'LockAcquired', message } as const;
    // Otherwise the last Event of a running Job would say that it waits.
    const ofJob = pod.ownerJob ? about({ ...pod, ...pod.ownerJob }, notice, 'Job') : [];
    return [...about(pod, notice), ...ofJob];
  }
  if (report.type === 'pod-released') {
    const why = RELEASE_TEXTS[report.reason];
    if (why === undefined) return [];
    const type = report.reason === 'ready' || report.reason === 'exited' ? 'Normal' : 'Warning';
    const message = `released lock ${report.lock}: ${why}`;
    const notice = { type, reason: 'LockReleased', message } as const;
    const { pod } = report;
    return report.reason === 'job-idle'
      ? about({ ...pod, ...pod.job }, notice, 'Job')
      : about(pod, notice);
  }
  // The Job controller writes the Event of a Job that fails.
  if (report.type === 'job-timed-out' && report.outcome === 'skipped') {
    const { job } = report;
    const message = `skipped Job ${job.name}: ${report.message}`;
    return about(
      { ...job, ...job.cronJob },
      { type: 'Warning', reason: 'RunSkipped', message },
      'CronJob',
    );
  }
  if (report.type === 'failed' && report.pod) {
    const cause = report.isConfidential ? "the operator's log has the cause" : textOf(report.error);
    const message = `the operator cannot ${report.what}, and will retry: ${cause}`;
    return about(report.pod, { type: 'Warning', reason: 'LockFailed', message });
  }
  return [];
}
