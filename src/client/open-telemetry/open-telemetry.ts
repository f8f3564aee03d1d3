import type { Deps } from '../../util/deps.ts';
import { textOf } from '../../util/errors.ts';
import { metricsOf } from './metrics.ts';
import { Spans } from './spans.ts';

/** The OpenTelemetry API sets this property of `globalThis` when an application registers an SDK. */
const REGISTERED = Symbol.for('opentelemetry.js.api.1');

const NO_API =
  'OpenTelemetry is registered, but gets no metrics or spans of leasehold: add @opentelemetry/api to the dependencies of the application';
let hasWarned = false;

export type Telemetry = Pick<Deps, 'observe' | 'onRenewal' | 'meters' | 'tracing'>;

/**
 * Returns the hooks that send metrics and spans to the application's OpenTelemetry SDK. If no SDK is registered, it
 * loads nothing and returns undefined.
 *
 * @param warn - is called once per process if a registered SDK cannot be used, and once per client if it throws
 */
export async function openTelemetry(
  version: string,
  warn: (message: string) => void,
): Promise<Telemetry | undefined> {
  if (!(REGISTERED in globalThis)) return undefined;
  try {
    const api = await import('@opentelemetry/api');
    const guard = guardOf(warn);
    const { observe, onRenewal, meters } = metricsOf(api.metrics.getMeter('leasehold', version));
    const spans = new Spans(api, api.trace.getTracer('leasehold', version), guard);
    return {
      observe(event) {
        observe(event);
        spans.observe(event);
      },
      onRenewal: (renewal) => guard(() => onRenewal(renewal)),
      meters: { ...meters, recordRun: (...run) => guard(() => meters.recordRun(...run)) },
      tracing: spans,
    };
  } catch (error) {
    // An SDK that is injected by `NODE_OPTIONS` has its own copy of the API, which cannot be imported from here.
    if (!hasWarned) warn(`${NO_API} (${textOf(error)})`);
    hasWarned = true;
    return undefined;
  }
}

/** The SDK calls the application's samplers and processors. Their errors must not interrupt a release or a run. */
function guardOf(warn: (message: string) => void): <T>(call: () => T) => T | undefined {
  let hasFailed = false;
  return (call) => {
    try {
      return call();
    } catch (error) {
      if (!hasFailed)
        warn(`the OpenTelemetry SDK failed; further failures are not reported: ${textOf(error)}`);
      hasFailed = true;
      return undefined;
    }
  };
}
