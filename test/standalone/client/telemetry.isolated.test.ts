import {
  metrics,
  SpanStatusCode,
  trace,
  type MetricOptions,
  type SpanOptions,
  type SpanStatus,
} from '@opentelemetry/api';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { LeaseholdEvent } from '../../../src/util/events.ts';
import { logTo } from '../../../src/client/log.ts';
import { fanOut } from '../../../src/client/observers.ts';
import {
  openTelemetry,
  type Telemetry,
} from '../../../src/client/open-telemetry/open-telemetry.ts';
import { VirtualHost } from '../../../src/testing/virtual/host.ts';
import { VirtualTime } from '../../../src/testing/virtual/time.ts';
import { recordingLogger } from '../support/diagnostics.ts';

const acquired = {
  type: 'acquired',
  lock: 'invoices',
  attempt: '1f9a3c21-1',
  fence: 2n ** 60n,
  waitedMs: 1_500,
  how: 'granted',
} as const satisfies LeaseholdEvent;

it('logTo writes one structured line per event, with the fence as text', () => {
  const { logger, lines } = recordingLogger();
  logTo(logger)(acquired);
  logTo(logger)({ type: 'lost', lock: 'invoices', attempt: '1f9a3c21-1', reason: 'its end' });
  expect(lines.map(({ level, fields, message }) => [level, fields, message])).toEqual([
    ['debug', { ...acquired, fence: String(2n ** 60n) }, 'acquired lock invoices'],
    ['error', expect.objectContaining({ type: 'lost' }), 'lost lock invoices: its end'],
  ]);
  expect(() => JSON.stringify(lines)).not.toThrow();
});

describe('fanOut', () => {
  it('notifies every observer, and reports only the first error of an observer that keeps throwing', () => {
    const seen: string[] = [];
    const failures: unknown[] = [];
    const observe = fanOut(
      [
        () => {
          throw new Error('broken hook');
        },
        (event) => seen.push(event.type),
      ],
      (error) => failures.push(error),
    );
    observe(acquired);
    observe(acquired);
    expect(seen).toEqual(['acquired', 'acquired']);
    expect(failures).toHaveLength(1);
  });

  it('reports only the first rejection of an async observer that keeps failing', async () => {
    const failures: unknown[] = [];
    const observe = fanOut([() => Promise.reject(new Error('no database'))], (error) =>
      failures.push(error),
    );
    observe(acquired);
    observe(acquired);
    await new Promise((resolve) => setImmediate(resolve));
    expect(failures).toEqual([new Error('no database')]);
  });

  it('continues even if the error handler throws', () => {
    const fail = (): never => {
      throw new Error('the log is full');
    };
    const seen: string[] = [];
    const observe = fanOut([fail, (event) => seen.push(event.type)], fail);
    observe(acquired);
    expect(seen).toEqual(['acquired']);
  });
});

describe('openTelemetry', () => {
  afterEach(() => {
    metrics.disable();
    trace.disable();
    Reflect.deleteProperty(globalThis, Symbol.for('opentelemetry.js.api.1'));
  });

  it('loads nothing while the application has registered no SDK', async () => {
    Reflect.deleteProperty(globalThis, Symbol.for('opentelemetry.js.api.1'));
    expect(await openTelemetry('0', expect.unreachable)).toBeUndefined();
  });

  it('warns once if an SDK is registered, but the application lacks the API', async () => {
    trace.setGlobalTracerProvider(trace.getTracerProvider());
    vi.doMock('@opentelemetry/api', () => Promise.reject(new Error('Cannot find package')));
    onTestFinished(() => vi.doUnmock('@opentelemetry/api'));
    const warn = vi.fn();
    expect(await openTelemetry('0', warn)).toBeUndefined();
    await openTelemetry('0', warn);
    expect(warn).toHaveBeenCalledExactlyOnceWith(
      expect.stringContaining('add @opentelemetry/api to the dependencies'),
    );
  });

  it('feeds counters, histograms and spans of a registered SDK', async () => {
    const measured: unknown[] = [];
    const ranges: unknown[] = [];
    const record =
      (name: string) =>
      (value: number, attributes: object): void => {
        measured.push([name, value, attributes]);
      };
    const spans: string[] = [];
    metrics.setGlobalMeterProvider({
      getMeter: () =>
        ({
          createObservableGauge: () => ({ addCallback: () => undefined }),
          createCounter: (name: string) => ({ add: record(name) }),
          createHistogram: (name: string, { unit, advice }: MetricOptions) => {
            const buckets = advice?.explicitBucketBoundaries;
            ranges.push([name, unit, buckets?.at(0), buckets?.at(-1)]);
            return { record: record(name) };
          },
        }) as never,
    });
    trace.setGlobalTracerProvider({
      getTracer: () =>
        ({
          startSpan: (name: string) => {
            spans.push(name);
            return { setAttributes: () => undefined, end: () => undefined };
          },
        }) as never,
    });
    const { observe, onRenewal } = (await openTelemetry('0', expect.unreachable)) ?? {};
    expect(ranges).toEqual([
      ['leasehold.renewal', 's', 0.001, 3_600],
      ['leasehold.lock.wait', 's', 0.001, 3_600],
      ['leasehold.lock.hold', 's', 0.001, 3_600],
      ['leasehold.job.run', 's', 0.001, 3_600],
    ]);
    onRenewal?.({ kind: 'term', latencyMs: 1_500 });
    observe?.(acquired);
    const { lock, attempt } = acquired;
    observe?.({ type: 'released', lock, attempt, heldMs: 250, confirmed: true });
    const served = { lock: 'order-17', server: 'orders', attempt } as const;
    observe?.({ type: 'released', ...served, heldMs: 250, confirmed: true });
    expect(measured).toEqual([
      ['leasehold.renewal', 1.5, { kind: 'term' }],
      ['leasehold.events', 1, { type: 'acquired' }],
      ['leasehold.lock.wait', 1.5, { 'leasehold.how': 'granted' }],
      ['leasehold.events', 1, { type: 'released' }],
      ['leasehold.lock.hold', 0.25, {}],
      ['leasehold.events', 1, { type: 'released' }],
      ['leasehold.lock.hold', 0.25, { 'leasehold.server': 'orders' }],
    ]);
    expect(spans).toEqual(['acquire invoices']);
  });

  type Ending = (telemetry: Telemetry) => void;
  const failWait =
    (code: string): Ending =>
    ({ observe }) =>
      observe({ type: 'wait-failed', lock: 'invoices', waitedMs: 300, error: '', code });
  const endHold =
    (errorType: 'LOST' | 'EXPIRED'): Ending =>
    ({ tracing }) => {
      const clock = new VirtualHost(new VirtualTime());
      const hold = { name: 'invoices', server: undefined, entry: { clock }, callbacks: {} };
      tracing?.endHolds([{ ...hold, acquiredAt: clock.now() - 300 }], errorType);
    };

  it.each<[string, string, Ending, SpanStatusCode | undefined]>([
    ['acquire', 'TIMEOUT', failWait('TIMEOUT'), SpanStatusCode.ERROR],
    ['acquire', 'CLOSED', failWait('CLOSED'), undefined],
    ['hold', 'LOST', endHold('LOST'), SpanStatusCode.ERROR],
    ['hold', 'EXPIRED', endHold('EXPIRED'), SpanStatusCode.ERROR],
  ])('ends a span %s with error.type %s', async (operation, errorType, end, status) => {
    const spans: unknown[] = [];
    const startSpan = (name: string, { startTime, attributes }: SpanOptions) => {
      let code: SpanStatusCode | undefined;
      return {
        setAttributes: () => undefined,
        setStatus: (given: SpanStatus) => (code = given.code),
        end: (endTime: number) => spans.push([name, endTime - Number(startTime), attributes, code]),
      };
    };
    trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) as never });
    end((await openTelemetry('0', expect.unreachable)) ?? expect.unreachable());
    const attributes = { 'leasehold.lock': 'invoices', 'error.type': errorType };
    expect(spans).toEqual([[`${operation} invoices`, 300, attributes, status]]);
  });
});
