import { collectDefaultMetrics, type Registry } from '@prometheus-io/client';

/**
 * Registers the standard metrics of a Node.js process. By default, they sample the event loop's delay every 10 ms, and
 * its utilization every 100 ms, which would keep an idle process busy.
 */
export function registerProcessMetrics(register: Registry, delayIntervalMs = 250): void {
  collectDefaultMetrics({
    register,
    eventLoopMonitoringPrecision: delayIntervalMs,
    eventLoopUtilizationTimeout: 5_000,
  });
}
