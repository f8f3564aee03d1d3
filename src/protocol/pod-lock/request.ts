import { MAX_TIMER_MS } from '../../util/duration.ts';
import { text, type Json } from '../../util/lenient-json.ts';
import { leaseName, type LeaseName } from '../lease-name.ts';
import { PERMITS_ANNOTATION } from '../lease.ts';
import type { Mode } from '../mode.ts';
import { isPermits } from '../permits.ts';

/** The label by which a Pod requests a lock. Its value is the name of the lock. */
export const LOCK_LABEL = 'leasehold.dev/lock';
/** The scheduling gate that keeps a Pod from starting until it holds its lock. */
export const LOCK_GATE = LOCK_LABEL;
export const MODE_ANNOTATION = 'leasehold.dev/mode';
export const UNTIL_ANNOTATION = 'leasehold.dev/until';
export const AT_MOST_ANNOTATION = 'leasehold.dev/at-most';
export const LOCK_NAMESPACE_ANNOTATION = 'leasehold.dev/lock-namespace';
/** The fencing token. The operator sets it in the same write that removes the gate. */
export const FENCE_ANNOTATION = 'leasehold.dev/fence';

/** The lock that a Pod requests, and its options. The chart's admission policy accepts the same values. */
export interface PodLockRequest {
  /** The namespace of the lock, which may differ from the Pod's. */
  readonly namespace: string;
  readonly name: LeaseName;
  readonly mode: Mode;
  /** In mode `permit`: the total number of permits. Each Pod takes one permit. */
  readonly of: number | undefined;
  readonly untilReady: boolean;
  readonly atMostSeconds: number | undefined;
}

export interface InvalidRequest {
  /** What is wrong, and how to fix it. */
  readonly invalid: string;
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600 };
const DNS_LABEL = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/** Reads a Pod's label and annotations. Returns undefined if the Pod does not have the label. */
export function parseRequest(
  podNamespace: string,
  labels: Json,
  annotations: Json,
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
  if (until !== 'ready' && until !== 'end') return invalid(UNTIL_ANNOTATION, 'use ready or end');
  const atMost = option(AT_MOST_ANNOTATION);
  const atMostSeconds = atMost === undefined ? undefined : secondsOf(atMost);
  if (atMost !== undefined && atMostSeconds === undefined) {
    return invalid(AT_MOST_ANNOTATION, 'use a duration such as 90s, 10m or 2h, up to 596h');
  }
  const namespace = option(LOCK_NAMESPACE_ANNOTATION) ?? podNamespace;
  if (!DNS_LABEL.test(namespace)) {
    return invalid(LOCK_NAMESPACE_ANNOTATION, 'use the name of a namespace');
  }

  const lockMode = mode === 'read' ? 'shared' : 'exclusive';
  return {
    namespace,
    name: leaseName(name),
    mode: permits === undefined ? lockMode : 'permit',
    of: permits === undefined ? undefined : Number(permits),
    untilReady: until === 'ready',
    atMostSeconds,
  };
}

function secondsOf(duration: string): number | undefined {
  const [, count, unit = ''] = /^([1-9][0-9]{0,6})([smh])$/.exec(duration) ?? [];
  const seconds = Number(count) * (UNIT_SECONDS[unit] ?? Number.NaN);
  return seconds * 1_000 <= MAX_TIMER_MS ? seconds : undefined;
}
