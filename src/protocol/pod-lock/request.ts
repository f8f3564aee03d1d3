import { MAX_TIMER_MS } from '../../util/duration.ts';
import { list, text, type Json } from '../../util/lenient-json.ts';
import { leaseName, type LeaseName } from '../lease-name.ts';
import { PERMITS_ANNOTATION } from '../lease.ts';
import type { Mode } from '../mode.ts';
import { isPermits } from '../permits.ts';

/** The label by which a Pod requests a lock. Its value is the name of the lock. */
export const LOCK_LABEL = 'leasehold.dev/lock';
/** The scheduling gate that keeps a Pod from starting until it holds its lock. */
export const LOCK_GATE = 'leasehold.dev/lock';
/**
 * The finalizer of a holder whose grace period is 0. Without it, any deletion would remove the Pod at once, even an
 * eviction from an unreachable node where it still runs.
 */
export const LOCK_FINALIZER = 'leasehold.dev/lock';
export const MODE_ANNOTATION = 'leasehold.dev/mode';
export const UNTIL_ANNOTATION = 'leasehold.dev/until';
const AT_MOST_ANNOTATION = 'leasehold.dev/at-most';
export const LOCK_NAMESPACE_ANNOTATION = 'leasehold.dev/lock-namespace';
const SCOPE_ANNOTATION = 'leasehold.dev/scope';
export const MAX_WAIT_ANNOTATION = 'leasehold.dev/max-wait';
export const ON_TIMEOUT_ANNOTATION = 'leasehold.dev/on-timeout';
/** The fencing token. The operator sets it in the same write that removes the gate. */
export const FENCE_ANNOTATION = 'leasehold.dev/fence';

/** The lock that a Pod requests, and its options. The chart's admission policy accepts the same values. */
export interface PodLockRequest extends JobOptions {
  /** The namespace of the lock, which may differ from the Pod's. */
  readonly namespace: string;
  readonly name: LeaseName;
  readonly mode: Mode;
  /** In mode `permit`: the total number of permits. Each Pod takes one permit. */
  readonly of: number | undefined;
  readonly untilReady: boolean;
  /** The container whose final exit ends the hold. */
  readonly untilExited: string | undefined;
  readonly atMostSeconds: number | undefined;
}

interface JobOptions {
  /** Set if the Pod's Job holds the lock, across retries and parallel Pods. */
  readonly scope?: 'job';
  /** How long the Job may wait for its first grant. */
  readonly maxWaitSeconds?: number;
}

export interface InvalidRequest {
  /** What is wrong, and how to fix it. */
  readonly invalid: string;
}

const EXITED_PREFIX = 'exited:';
const DURATION = /^(?=[1-9])(?:([0-9]{1,3})h)?(?:([0-9]{1,5})m)?(?:([0-9]{1,7})s)?$/;
const DNS_LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/** Reads a Pod's label and annotations. Returns undefined if the Pod does not have the label. */
export function parseRequest(
  podNamespace: string,
  labels: Json,
  annotations: Json,
  spec: Json = {},
): PodLockRequest | InvalidRequest | undefined {
  if (!(LOCK_LABEL in labels)) return undefined;
  const name = text(labels[LOCK_LABEL]);
  if (name === '') return { invalid: `the label ${LOCK_LABEL} is empty: set it to a lock's name` };

  const option = (key: string): string | undefined =>
    key in annotations ? text(annotations[key]) : undefined;
  const invalid = (key: string, fix: string): InvalidRequest => ({
    invalid: `the annotation ${key} is ${JSON.stringify(option(key))}: ${fix}`,
  });

  const permits = option(PERMITS_ANNOTATION);
  if (permits !== undefined && !(/^[1-9][0-9]*$/.test(permits) && isPermits(Number(permits)))) {
    return invalid(PERMITS_ANNOTATION, 'use a whole number from 1 to 1000000');
  }
  const mode = option(MODE_ANNOTATION) ?? 'write';
  if (mode !== 'read' && mode !== 'write') return invalid(MODE_ANNOTATION, 'use read or write');
  if (permits !== undefined && option(MODE_ANNOTATION) !== undefined) {
    return invalid(MODE_ANNOTATION, `remove it, or remove ${PERMITS_ANNOTATION}`);
  }
  const until = option(UNTIL_ANNOTATION) ?? 'end';
  const untilFix = fixOfUntil(until, spec);
  if (untilFix !== undefined) return invalid(UNTIL_ANNOTATION, untilFix);
  const atMost = option(AT_MOST_ANNOTATION);
  const atMostSeconds = atMost === undefined ? undefined : secondsOf(atMost);
  if (atMost !== undefined && atMostSeconds === undefined) {
    return invalid(AT_MOST_ANNOTATION, 'use a duration such as 90s, 10m or 1h30m, up to 596h');
  }
  const namespace = option(LOCK_NAMESPACE_ANNOTATION) ?? podNamespace;
  if (!DNS_LABEL.test(namespace)) {
    return invalid(LOCK_NAMESPACE_ANNOTATION, 'use the name of a namespace');
  }
  const jobOptions = parseJobOptions(option, invalid);
  if ('invalid' in jobOptions) return jobOptions;

  const lockMode = mode === 'read' ? 'shared' : 'exclusive';
  return {
    namespace,
    name: leaseName(name),
    mode: permits === undefined ? lockMode : 'permit',
    of: permits === undefined ? undefined : Number(permits),
    ...parseUntil(until),
    atMostSeconds,
    ...jobOptions,
  };
}

function parseJobOptions(
  option: (key: string) => string | undefined,
  invalid: (key: string, fix: string) => InvalidRequest,
): JobOptions | InvalidRequest {
  const scope = option(SCOPE_ANNOTATION) ?? 'pod';
  if (scope !== 'pod' && scope !== 'job') return invalid(SCOPE_ANNOTATION, 'use pod or job');
  const endsEarly =
    (option(UNTIL_ANNOTATION) ?? 'end') !== 'end' || option(AT_MOST_ANNOTATION) !== undefined;
  if (scope === 'job' && endsEarly) {
    return invalid(
      SCOPE_ANNOTATION,
      `remove it, or remove ${UNTIL_ANNOTATION} and ${AT_MOST_ANNOTATION}, which end a hold before its Job`,
    );
  }
  const maxWait = option(MAX_WAIT_ANNOTATION);
  const seconds = maxWait === '0s' ? 0 : secondsOf(maxWait ?? '');
  if (maxWait !== undefined && seconds === undefined) {
    return invalid(MAX_WAIT_ANNOTATION, 'use a duration such as 0s, 10m or 1h30m, up to 596h');
  }
  const onTimeout = option(ON_TIMEOUT_ANNOTATION) ?? 'fail';
  if (onTimeout !== 'fail' && onTimeout !== 'skip')
    return invalid(ON_TIMEOUT_ANNOTATION, 'use fail or skip');
  if (maxWait === undefined && option(ON_TIMEOUT_ANNOTATION) !== undefined) {
    return invalid(ON_TIMEOUT_ANNOTATION, `remove it, or add ${MAX_WAIT_ANNOTATION}`);
  }
  return {
    ...(scope === 'job' && { scope }),
    ...(seconds !== undefined && { maxWaitSeconds: seconds }),
  };
}

/** Whether the request works only for the Pod of a Job, and with the chart value `operator.jobLocks`. */
export function hasJobOptions({ scope, maxWaitSeconds }: PodLockRequest): boolean {
  return scope !== undefined || maxWaitSeconds !== undefined;
}

export const NOT_A_JOB: InvalidRequest = {
  invalid: `the annotations ${SCOPE_ANNOTATION} and ${MAX_WAIT_ANNOTATION} work only for the Pods of a Job: remove them, or use a Job`,
};

type Until = Pick<PodLockRequest, 'untilReady' | 'untilExited'>;

export function parseUntil(until = 'end'): Until {
  const container = until.startsWith(EXITED_PREFIX) ? until.slice(EXITED_PREFIX.length) : '';
  return { untilReady: until === 'ready', untilExited: container || undefined };
}

/** Returns undefined for the default, `end`. */
export function formatUntil({ untilReady, untilExited }: Until): string | undefined {
  return untilReady ? 'ready' : untilExited && EXITED_PREFIX + untilExited;
}

/** Returns undefined if the value is valid for this Pod. */
function fixOfUntil(until: string, spec: Json): string | undefined {
  if (until === 'end' || until === 'ready') return undefined;
  const { untilExited } = parseUntil(until);
  if (untilExited === undefined) return 'use end, ready or exited:<container>';
  const container = list(spec.containers).find(({ name }) => name === untilExited);
  if (!container) return "name one of the Pod's containers";
  const policy = container.restartPolicy ?? spec.restartPolicy;
  if (policy !== 'Never' && policy !== 'OnFailure') {
    return 'set restartPolicy to Never or OnFailure, as this annotation does not work with restartPolicy Always';
  }
  if (policy === 'OnFailure' || spec.restartPolicy === 'Never') return undefined;
  return "set the container's restartPolicy to OnFailure, or the Pod's to Never, as the kubelet may otherwise run the container again";
}

function secondsOf(duration: string): number | undefined {
  const match = DURATION.exec(duration);
  if (!match) return undefined;
  const [, hours = 0, minutes = 0, seconds = 0] = match;
  const total = Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds);
  return total * 1_000 <= MAX_TIMER_MS ? total : undefined;
}
