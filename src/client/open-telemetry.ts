import type { Attributes, Meter, MetricOptions, SpanStatus, Tracer } from '@opentelemetry/api';
import type { Deps } from '../util/deps.ts';
import { textOf } from '../util/errors.ts';
import type { Observer } from '../util/events.ts';

/** The OpenTelemetry API sets this property of `globalThis` when an application registers an SDK. */
const REGISTERED = Symbol.for('opentelemetry.js.api.1');

/** The application itself ends a wait with these codes, so its span does not get the status `ERROR`. */
const CANCELLATIONS: ReadonlySet<string> = new Set(['ABORTED', 'CLOSED']);

const NO_API =
  'OpenTelemetry is registered, but gets no metrics or spans of leasehold: add @opentelemetry/api to the dependencies of the application';
let hasWarned = false;

/** Histogram options for durations in seconds. The SDK's default buckets are meant for milliseconds. */
const SECONDS = {
  unit: 's',
  advice: {
    explicitBucketBoundaries: [
      0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900,
      3_600,
    ],
  },
} satisfies MetricOptions;

/**
 * Returns the observers that send metrics and spans to the application's OpenTelemetry SDK. If no SDK is registered, it
 * loads nothing and returns undefined.
 *
 * @param warn - is called if an SDK is registered but cannot be used, once per process
 */
export async function openTelemetry(
  version: string,
  warn: (message: string) => void,
): Promise<Pick<Deps, 'observe' | 'onRenewal'> | undefined> {
  if (!(REGISTERED in globalThis)) return undefined;
  try {
    const api = await import('@opentelemetry/api');
    const meter = api.metrics.getMeter('leasehold', version);
    const renewals = meter.createHistogram('leasehold.renewal', {
      description: 'Time that a successful renewal of a session or term took',
      ...SECONDS,
    });
    return {
      observe: observerOf(meter, api.trace.getTracer('leasehold', version), {
        code: api.SpanStatusCode.ERROR,
      }),
      onRenewal: ({ kind, latencyMs }) => renewals.record(latencyMs / 1_000, { kind }),
    };
  } catch (error) {
    // An SDK that is injected by `NODE_OPTIONS` has its own copy of the API, which cannot be imported from here.
    if (!hasWarned) warn(`${NO_API} (${textOf(error)})`);
    hasWarned = true;
    return undefined;
  }
}

function observerOf(meter: Meter, tracer: Tracer, failed: SpanStatus): Observer {
  const events = meter.createCounter('leasehold.events', {
    description: 'Events of locks, elections and sessions, by type',
  });
  const wait = meter.createHistogram('leasehold.lock.wait', {
    description: 'Time from requesting a lock to acquiring it',
    ...SECONDS,
  });
  const hold = meter.createHistogram('leasehold.lock.hold', {
    description: 'Time for which a lock was held',
    ...SECONDS,
  });
  /**
   * Records a span that ends now and has the given duration. A span cannot be opened in advance, because the event
   * arrives only after the operation has finished.
   */
  const span = (
    operation: 'acquire' | 'hold',
    of: LockFields,
    duration: number,
    more: Attributes & { readonly 'error.type'?: string } = {},
  ): void => {
    const end = Date.now();
    const attributes = { ...metricAttributes(of), 'leasehold.lock': of.lock, ...more };
    const name = `${operation} ${of.server ?? of.lock}`;
    const started = tracer.startSpan(name, { startTime: end - duration, attributes });
    const errorType = more['error.type'];
    if (errorType !== undefined && !CANCELLATIONS.has(errorType)) started.setStatus(failed);
    started.end(end);
  };
  return (event) => {
    events.add(1, { type: event.type });
    if (event.type === 'acquired') {
      const how = { 'leasehold.how': event.how };
      wait.record(event.waitedMs / 1_000, { ...metricAttributes(event), ...how });
      span('acquire', event, event.waitedMs, { ...how, 'leasehold.fence': String(event.fence) });
    } else if (event.type === 'wait-failed') {
      span('acquire', event, event.waitedMs, { 'error.type': event.code });
    } else if (event.type === 'released') {
      hold.record(event.heldMs / 1_000, metricAttributes(event));
      span('hold', event, event.heldMs, event.isExpired && { 'error.type': 'EXPIRED' });
    } else if (event.type === 'lost') {
      span('hold', event, event.heldMs ?? 0, { 'error.type': 'LOST' });
    }
  };
}

interface LockFields {
  readonly lock: string;
  readonly server?: string;
}

/** Only spans have the name of a lock. It often contains an id, and each value would be a time series. */
function metricAttributes({ server }: LockFields): Attributes {
  return server === undefined ? {} : { 'leasehold.server': server };
}
