import type * as OpenTelemetry from '@opentelemetry/api';
import type { Attributes, Span, Tracer } from '@opentelemetry/api';
import type { LeaseholdEvent } from '../../util/events.ts';
import type { RunBeganEvent, RunSpan, TracedHold, Tracing } from '../../util/instruments.ts';
import { outcomeAttributes, serverAttributes } from './attributes.ts';

/** The application itself ends a wait with these codes, so its span does not get the status `ERROR`. */
const CANCELLATIONS: ReadonlySet<unknown> = new Set(['ABORTED', 'CLOSED']);

/** Returns undefined if the call throws. */
type Guard = <T>(call: () => T) => T | undefined;

/** The spans of waits, holds and runs. A term has none, because it may last for weeks. */
export class Spans implements Tracing {
  readonly #api: typeof OpenTelemetry;
  readonly #tracer: Tracer;
  readonly #guard: Guard;
  /** By {@link TracedHold.callbacks}. */
  readonly #openHolds = new WeakMap<object, Span>();

  constructor(api: typeof OpenTelemetry, tracer: Tracer, guard: Guard) {
    this.#api = api;
    this.#tracer = tracer;
    this.#guard = guard;
  }

  /** Records the span of a wait when it has ended. */
  observe(event: LeaseholdEvent): void {
    if (event.type !== 'acquired' && event.type !== 'wait-failed') return;
    const result =
      event.type === 'acquired'
        ? { 'leasehold.how': event.how, 'leasehold.fence': String(event.fence) }
        : { 'error.type': event.code };
    const now = Date.now();
    const span = this.#start('acquire', event.lock, event.server, now - event.waitedMs, result);
    this.#end(span, result, now);
  }

  inHolds<T>(holds: readonly TracedHold[], work: () => T): T {
    // As a root, the span would join all the work of a long hold into one trace, with one decision of the sampler.
    if (!this.#api.trace.getActiveSpan()) return work();
    let span: Span | undefined;
    for (const hold of holds) {
      span = this.#startHold(hold, Date.now());
      if (span) this.#openHolds.set(hold.callbacks, span);
    }
    return span ? this.#inside(span, work) : work();
  }

  endHolds(holds: readonly TracedHold[], errorType?: string): void {
    const result = errorType === undefined ? {} : { 'error.type': errorType };
    const now = Date.now();
    for (const hold of holds) {
      const open = this.#openHolds.get(hold.callbacks);
      this.#openHolds.delete(hold.callbacks);
      const span = open ?? (hold === holds[0] ? this.#startHold(hold, now, result) : undefined);
      this.#end(span, result, now);
    }
  }

  startRun(
    { schedule, tick, tryNumber, fence }: RunBeganEvent,
    root: boolean,
  ): RunSpan | undefined {
    const attributes = {
      'leasehold.job': schedule,
      'leasehold.tick': tick,
      'leasehold.try': tryNumber,
      'leasehold.fence': String(fence),
    };
    const options = { root, attributes, startTime: Date.now() };
    const span = this.#guard(() => this.#tracer.startSpan(`run ${schedule}`, options));
    return (
      span && {
        run: (work) => this.#inside(span, work),
        end: (event) => this.#end(span, outcomeAttributes(event), Date.now()),
      }
    );
  }

  #startHold(hold: TracedHold, now: number, more?: Attributes): Span | undefined {
    const heldMs = hold.entry.clock.now() - hold.acquiredAt;
    return this.#start('hold', hold.name, hold.server, now - heldMs, more);
  }

  #start(
    operation: 'acquire' | 'hold',
    lock: string,
    server: string | undefined,
    startTime: number,
    more: Attributes | undefined,
  ): Span | undefined {
    const attributes = { ...serverAttributes(server), 'leasehold.lock': lock, ...more };
    const name = `${operation} ${server ?? lock}`;
    return this.#guard(() => this.#tracer.startSpan(name, { startTime, attributes }));
  }

  #end(span: Span | undefined, result: Attributes, endTime: number): void {
    if (!span) return;
    this.#guard(() => {
      span.setAttributes(result);
      const errorType = result['error.type'];
      if (errorType !== undefined && !CANCELLATIONS.has(errorType))
        span.setStatus({ code: this.#api.SpanStatusCode.ERROR });
      span.end(endTime);
    });
  }

  #inside<T>(span: Span, work: () => T): T {
    const { context, trace } = this.#api;
    return context.with(trace.setSpan(context.active(), span), work);
  }
}
