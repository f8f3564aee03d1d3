import { invalid } from '../util/errors.ts';

/**
 * Parses a port number.
 *
 * @param flag - the name to use in the error message
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function portOf(flag: string, text: string, min: 0 | 1 = 0): number {
  const port = Number(text);
  if (text.trim() !== '' && Number.isInteger(port) && port >= min && port < 65_536) return port;
  throw invalid(`${flag} must be a number from ${min} to 65535, not ${text}`);
}

/**
 * The port of the sidecar: `--port`, otherwise `LEASEHOLD_SIDECAR_PORT`, otherwise 7117.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function sidecarPort(flag: string | undefined, env: NodeJS.ProcessEnv): number {
  if (flag !== undefined) return portOf('--port', flag);
  return portInVariable('LEASEHOLD_SIDECAR_PORT', env) ?? 7117;
}

/**
 * The port of the sidecar's metrics: `--metrics-port`, otherwise `LEASEHOLD_SIDECAR_METRICS_PORT`, otherwise none.
 *
 * @throws LeaseholdError `INVALID_ARGUMENT`
 */
export function sidecarMetricsPort(
  flag: string | undefined,
  env: NodeJS.ProcessEnv,
): number | undefined {
  if (flag !== undefined) return portOf('--metrics-port', flag);
  return portInVariable('LEASEHOLD_SIDECAR_METRICS_PORT', env);
}

function portInVariable(name: string, env: NodeJS.ProcessEnv): number | undefined {
  const text = env[name] ?? '';
  // Ignore a URL. For a Service named leasehold-sidecar, the kubelet sets LEASEHOLD_SIDECAR_PORT to `tcp://IP:PORT`.
  return text === '' || text.includes('://') ? undefined : portOf(name, text);
}
