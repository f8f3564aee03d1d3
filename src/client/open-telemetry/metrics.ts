import type { Meter, MetricOptions } from '@opentelemetry/api';
import type { Observer, RenewalObserver } from '../../util/events.ts';
import type { Meters } from '../../util/instruments.ts';
import { NamedValues } from '../../util/named-values.ts';
import { sharedByCopies } from '../../util/shared.ts';
import { outcomeAttributes, serverAttributes } from './attributes.ts';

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

interface Metrics {
  readonly observe: Observer;
  readonly onRenewal: RenewalObserver;
  readonly meters: Meters;
}

/**
 * All clients with this meter share its instruments, or one would overwrite the gauges of another. Each version of
 * leasehold has a meter of its own.
 */
export function metricsOf(meter: Meter): Metrics {
  const byMeter = sharedByCopies('metrics by meter', () => new WeakMap<Meter, Metrics>());
  return byMeter.getOrInsertComputed(meter, () => ({
    onRenewal: renewalObserverOf(meter),
    observe: observerOf(meter),
    meters: metersOf(meter),
  }));
}

function renewalObserverOf(meter: Meter): RenewalObserver {
  const renewals = meter.createHistogram('leasehold.renewal', {
    description: 'Time that a successful renewal of a session or term took',
    ...SECONDS,
  });
  return ({ kind, latencyMs }) => renewals.record(latencyMs / 1_000, { kind });
}

function observerOf(meter: Meter): Observer {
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
  return (event) => {
    events.add(1, { type: event.type });
    if (event.type === 'acquired') {
      const attributes = { ...serverAttributes(event.server), 'leasehold.how': event.how };
      wait.record(event.waitedMs / 1_000, attributes);
    } else if (event.type === 'released') {
      hold.record(event.heldMs / 1_000, serverAttributes(event.server));
    }
  };
}

function metersOf(meter: Meter): Meters {
  const leading = new NamedValues(Math.max);
  const ownedShards = new NamedValues((a, b) => a + b);
  for (const [name, description, attribute, values] of [
    ['election.leading', '1 while this process leads, and otherwise 0', 'election', leading],
    ['shards.owned', 'Shards that this process owns', 'shards', ownedShards],
  ] as const) {
    meter.createObservableGauge(`leasehold.${name}`, { description }).addCallback((result) => {
      for (const [key, value] of values) result.observe(value, { [`leasehold.${attribute}`]: key });
    });
  }
  const runs = meter.createHistogram('leasehold.job.run', {
    description: 'Time that a run of a job took',
    ...SECONDS,
  });
  return {
    leading,
    ownedShards,
    recordRun: (event, ranMs) =>
      runs.record(ranMs / 1_000, { 'leasehold.job': event.schedule, ...outcomeAttributes(event) }),
  };
}
