import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import {
  context,
  metrics,
  trace,
  type Attributes,
  type ContextManager,
  type MeterProvider,
  type SpanContext,
  type SpanStatus,
  type TracerProvider,
} from '@opentelemetry/api';
import { onTestFinished } from 'vitest';
import { findPackages } from '../../../../harness/packages/packages.ts';

export interface EndedSpan {
  readonly name: string;
  readonly attributes: Attributes;
  readonly status: SpanStatus;
  readonly parentSpanContext: SpanContext | undefined;
  spanContext(): SpanContext;
}

/** The parts of the SDK's packages that these tests use. Their types are not installed. */
interface Packages {
  'context-async-hooks': { AsyncLocalStorageContextManager: new () => ContextManager };
  'exporter-prometheus': {
    PrometheusExporter: new (options: object) => { getMetricsRequestHandler: RequestListener };
  };
  'sdk-metrics': { MeterProvider: new (options: object) => MeterProvider };
  'sdk-trace': { TracerProvider: new (options: object) => TracerProvider };
}

export interface Sdk {
  /** The spans that have ended, in that order. */
  readonly spans: EndedSpan[];
  /** The spans that have started and not ended. */
  readonly open: Set<EndedSpan>;
  /** Set it to make the span processor throw. */
  failsAt?: 'start' | 'end';
  /** What the Prometheus exporter serves. */
  scrape(): Promise<string>;
}

/** Registers a real SDK until the test ends. It replaces an earlier one, which keeps the clients that it has. */
export async function registerSdk(): Promise<Sdk> {
  const require = createRequire(join(await findPackages('open-telemetry'), 'index.js'));
  const load = <Name extends keyof Packages>(name: Name): Packages[Name] =>
    require(`@opentelemetry/${name}`) as Packages[Name];
  const exporter = new (load('exporter-prometheus').PrometheusExporter)({
    preventServerStart: true,
  });
  const server = createServer((...call) => exporter.getMetricsRequestHandler(...call));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`;
  const sdk: Sdk = { spans: [], open: new Set(), scrape: async () => (await fetch(url)).text() };
  const processor = {
    onStart(span: EndedSpan): void {
      if (sdk.failsAt === 'start') throw new Error('broken processor');
      sdk.open.add(span);
    },
    onEnd(span: EndedSpan): void {
      if (sdk.failsAt === 'end') throw new Error('broken processor');
      sdk.open.delete(span);
      sdk.spans.push(span);
    },
  };
  unregister();
  metrics.setGlobalMeterProvider(new (load('sdk-metrics').MeterProvider)({ readers: [exporter] }));
  trace.setGlobalTracerProvider(
    new (load('sdk-trace').TracerProvider)({ spanProcessors: [processor] }),
  );
  context.setGlobalContextManager(
    new (load('context-async-hooks').AsyncLocalStorageContextManager)().enable(),
  );
  onTestFinished(() => {
    unregister();
    server.closeAllConnections();
    server.close();
  });
  return sdk;
}

function unregister(): void {
  for (const api of [metrics, trace, context]) api.disable();
  Reflect.deleteProperty(globalThis, Symbol.for('opentelemetry.js.api.1'));
}

/** Returns the samples of a metric, without the labels that the exporter adds to each. */
export function samplesOf(text: string, metric: string): string[] {
  return text
    .split('\n')
    .filter((line) => line.startsWith(`${metric}{`))
    .map((line) => line.slice(metric.length).replaceAll(/,otel_scope_\w+="[^"]*"/g, ''));
}
