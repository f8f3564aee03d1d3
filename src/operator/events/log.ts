import type { EventLogger } from '../../client/log.ts';
import { OUT_OF_SERVICE_TAINT } from '../../protocol/pod-lock/node-state.ts';
import type { Clock } from '../../util/clock.ts';
import { textOf } from '../../util/errors.ts';
import { AMBIGUOUS_EXIT_CODE, type ContainerEnd, type Doubt } from '../../protocol/death-proof.ts';
import type { NodeShutdown } from '../proofs/node-shutdown.ts';
import type { Report, Reporter } from './report.ts';

/** An error that repeats is logged once a minute, with the number of repetitions. */
const REPEAT_INTERVAL_MS = 60_000;

export function operatorLog(logger: EventLogger, clock: Clock): Reporter {
  const recentErrors = new Map<string, { loggedAt: number; untold: number }>();
  return (report) => {
    if (report.type !== 'failed') {
      logReport(logger, report);
      return;
    }
    const error = textOf(report.error);
    // Deduplicate by the error text, and ignore `report.what`, which may contain an object name. One cause often makes
    // the same action fail for many objects.
    const recent = recentErrors.get(error);
    const now = clock.now();
    if (recent && now - recent.loggedAt < REPEAT_INTERVAL_MS) {
      recent.untold += 1;
      return;
    }
    if (recentErrors.size > 100) recentErrors.clear();
    recentErrors.set(error, { loggedAt: now, untold: 0 });
    const untold = recent && recent.untold > 0 ? { untold: recent.untold } : {};
    logger.warn({ event: 'failed', error, ...untold }, `cannot ${report.what}; will retry`);
  };
}

const CLOCK_SKEW_TEXTS: Readonly<Record<Doubt, string>> = {
  beginning: 'when the Lease was created',
  renewal: 'when the Lease was last renewed',
  end: "when the holder's container ended",
};

function doubtText(why: Doubt, { exitCode }: ContainerEnd): string {
  const skew = `the clocks of its holder's node and of the API server disagreed ${CLOCK_SKEW_TEXTS[why]}`;
  if (why !== 'end' || exitCode !== AMBIGUOUS_EXIT_CODE) return skew;
  return `${skew}, or the holder still runs despite exit code ${exitCode}: if the renewals continue, stop that process on its node`;
}

function logReport(logger: EventLogger, report: Exclude<Report, { type: 'failed' }>): void {
  const event = report.type;
  if (report.type === 'revoked') {
    const { session, by, tookMs } = report;
    const proof = report.proof && withIsoTimes(report.proof);
    logger.info(
      { event, ...session, by, proof, tookMs },
      `revoked session ${session.name}${taintText(report.proof)}`,
    );
  } else if (report.type === 'settled') {
    const { namespace, lock, holders, session, held, tookMs } = report;
    const to = holders.map((holder) => holder.session);
    const fields = { event, namespace, lock, session: session?.name, held, to, tookMs };
    logger.info(
      fields,
      `updated the holders and waiters of lock ${lock}${taintText(report.proof)}`,
    );
  } else if (report.type === 'released') {
    const { namespace, lease, proof, tookMs } = report;
    const message = `released Lease ${lease} for ${proof.holder}${taintText(proof)}`;
    logger.info({ event, namespace, lease, proof: withIsoTimes(proof), tookMs }, message);
  } else if (report.type === 'doubtful') {
    const { namespace, lease, holder, why, proof } = report;
    const message = `Lease ${lease} is not released early, and has to expire: ${doubtText(why, proof)}`;
    logger.warn({ event, namespace, lease, holder, why, proof: withIsoTimes(proof) }, message);
  } else if (report.type === 'leader-label') {
    const { change, namespace, pod, election } = report;
    const message = `${change} the leader label of election ${election} on Pod ${pod}`;
    logger.info({ event, change, namespace, pod, election }, message);
  } else if (report.type === 'acquired') {
    const { namespace, lock, session, waitedMs } = report;
    logger.debug({ event, namespace, lock, session, waitedMs }, `lock ${lock} was granted`);
  } else if (report.type === 'lost') {
    const { namespace, lock, session, how, by, holders } = report;
    const to = holders.map((holder) => holder.session);
    const fields = { event, namespace, lock, session: session.name, how, by, to };
    logger.info(fields, `the holder of lock ${lock} lost it`);
  } else if (report.type === 'stuck') {
    const { type: _, lockUid: _uid, pod, ...fields } = report;
    const message = `the queue of lock ${report.lock} does not move`;
    logger.warn({ event, ...fields, pod: pod?.name }, message);
  } else if (report.type === 'orphan') {
    const { namespace, lease, holder, silentMs } = report;
    const message = `Lease ${lease} is no longer renewed by its holder; the operator does not change it`;
    logger.info({ event, namespace, lease, holder, silentMs }, message);
  } else if (report.type === 'cache-status') {
    // The failure itself is logged as `failed`.
    if (report.failure === undefined) logger.info({ event }, 'the cache has recovered');
  } else if (report.type === 'deleted') {
    logger.debug({ event, ...report.session }, `deleted session ${report.session.name}`);
  } else if (report.type === 'job-timed-out') {
    const { job, outcome, message } = report;
    logger.info(
      { event, namespace: job.namespace, job: job.name, outcome },
      `Job ${job.name} ${message}`,
    );
  } else if (report.type !== 'job-began' && report.type !== 'job-notice') {
    logPodLock(logger, report);
  }
}

function logPodLock(logger: EventLogger, report: Extract<Report, { type: `pod-${string}` }>): void {
  const { type: event } = report;
  const pod = `${report.pod.namespace}/${report.pod.name}`;
  if (report.type === 'pod-notice') {
    const { type, reason, message } = report.notice;
    logger[type === 'Warning' ? 'warn' : 'debug']({ event, pod, reason }, message);
    return;
  }
  const { namespace, lock } = report;
  if (report.type === 'pod-ungated') {
    const fields = { event, namespace, lock, pod, fence: String(report.fence) };
    logger.info(fields, `Pod ${pod} holds lock ${lock}`);
  } else {
    const fields = { event, namespace, lock, pod, reason: report.reason };
    logger.info(fields, `released lock ${lock} for Pod ${pod}`);
  }
}

function taintText(proof: ContainerEnd | NodeShutdown | undefined): string {
  return proof && 'node' in proof
    ? `, because node ${proof.node} has the taint ${OUT_OF_SERVICE_TAINT}`
    : '';
}

/** Returns the proof with its timestamps as ISO strings. */
function withIsoTimes(proof: object): object {
  const isTime = (key: string): boolean => /(Start|Time|At)$/.test(key);
  return Object.fromEntries(
    Object.entries(proof).map(([key, value]) => [
      key,
      isTime(key) ? new Date(value as number).toISOString() : value,
    ]),
  );
}
